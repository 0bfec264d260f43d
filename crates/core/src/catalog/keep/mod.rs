//! The keeping of what a writer does not know: pure functions that merge new contents with the stored ones.
//!
//! Each merges three values: the *stored* one, the same as the writer sees it *before* its change, and the value *after* it. A name
//! that only the stored value has is *unknown*.
//!
//! 1. The result decodes to the writer's value. Where the writer's type is at hand, a round trip through it checks that.
//! 2. An unknown name stays with its struct, its key or its equal element. It never moves by position, or into another variant.
//!    If its struct may have moved, or another element may be meant, it is reported as lost.
//! 3. If no value changes, the result is the stored bytes.
//! 4. Contents of another version or format are replaced.

mod digest;
mod hidden_names;
mod hidden_variants;
mod lists;
mod location;
mod merge;
mod moves;
mod order;
mod paths;
mod probe;
mod projection;
mod repeated_names;

use std::collections::HashSet;

use bonsaidb_pot::Tree;

use self::hidden_variants::Reader;
use self::merge::{Inputs, Style};
pub use self::order::{is_same, may_reorder};
pub use self::paths::{describes, has_hidden_names, hides, nearest};
pub use self::repeated_names::{lost_repeated_name, repeated_name};
use crate::Result;
use crate::catalog::versions;
use crate::expr::evaluate::{Before, Edited};
use crate::value::types::{DocumentType, Type};

/// Deserializes contents as a type, and serializes them again.
pub type RoundTrip<'a> = &'a dyn Fn(&[u8]) -> Result<Vec<u8>>;

/// The type that writes. Its description may be opaque.
#[derive(Clone, Copy)]
pub struct Keeper<'a> {
    ty: &'a DocumentType,
    round_trip: RoundTrip<'a>,
    others: &'a [&'a Type],
    later: &'a [&'a Type],
    is_omitted: IsOmitted<'a>,
    /// Whether the result is [merged again](Self::draft).
    is_draft: bool,
}

/// The test of an unknown field, by its path and its value, whether a merge leaves it out.
type IsOmitted<'a> = &'a dyn Fn(&str, &Tree<'_>) -> bool;

crate::support::debug_fields!(self => Keeper<'_> { ty: self.ty });

/// The result of a merge. Paths are spelled as `removed` takes them.
#[derive(Clone, Debug, Default)]
pub struct Merged {
    /// The contents to store. They are the stored ones if nothing changes.
    pub contents: Vec<u8>,
    /// Each occurrence of an unknown field or variant that was kept.
    pub unknown: Vec<Unknown>,
    /// The paths of the unknown fields that could not be kept, such as those of a changed element or a moved struct.
    pub lost: Vec<String>,
    /// The paths of the values that the write replaces, although the writer has misread them: a variant that its `other` has
    /// captured, a field that another type has renamed, or one that may belong to a flattened variant.
    pub misread: Vec<String>,
}

/// A stored field or variant that the writer's type lacks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unknown {
    /// Its path.
    pub path: String,
    /// A hash of its name and value, which holds within this process.
    pub digest: u64,
    /// Whether its value is `None`.
    pub is_none: bool,
}

impl From<Vec<u8>> for Merged {
    #[inline]
    fn from(contents: Vec<u8>) -> Self {
        Self {
            contents,
            ..Self::default()
        }
    }
}

impl<'a> Keeper<'a> {
    /// Returns the keeper of a type, given its description.
    pub const fn new(ty: &'a DocumentType, round_trip: RoundTrip<'a>) -> Self {
        Self {
            ty,
            round_trip,
            others: &[],
            later: &[],
            is_omitted: &|_, _| false,
            is_draft: false,
        }
    }

    /// Adds the other types that may have written the stored contents. They tell which fields have new names.
    #[must_use]
    pub const fn beside(self, others: &'a [&'a Type]) -> Self {
        Self { others, ..self }
    }

    /// Adds the types of later releases. A `removed` name that one of them uses again is not erased.
    #[must_use]
    pub const fn before(self, later: &'a [&'a Type]) -> Self {
        Self { later, ..self }
    }

    /// Applies the difference that an edit has made to the stored contents.
    #[inline]
    pub fn update(&self, stored: &[u8], edited: Edited) -> Merged {
        let before = match edited.before {
            Before::Stored => return edited.after.into(),
            Before::Written(before) => Some(before),
            Before::Unknown => (self.round_trip)(stored).ok(),
        };
        let Some(before) = before else {
            return edited.after.into();
        };
        if (edited.may_reorder || before == edited.after)
            && self.is_unchanged(stored, &before, &edited.after)
        {
            return stored.to_vec().into();
        }
        self.merge(stored, Some(&before), edited.after, Style::UPDATE)
    }

    /// Like [`update`](Self::update), outside of the engine, which judges what is lost when the result is saved. So that it notices a
    /// move, the places of a moved struct get no unknown names.
    pub fn draft(&self, stored: &[u8], edited: Edited) -> Vec<u8> {
        let keeper = Self {
            is_draft: true,
            ..*self
        };
        keeper.update(stored, edited).contents
    }

    /// Like [`update`](Self::update), for stored contents that a client has submitted: all known values get the type's own encoding.
    pub fn normalize(&self, submitted: &[u8], after: Vec<u8>) -> Merged {
        let Ok(before) = (self.round_trip)(submitted) else {
            return after.into();
        };
        self.merge(submitted, Some(&before), after, Style::NORMALIZE)
    }

    /// Merges a whole new value with the stored contents, by the type itself if it reads them.
    pub fn replace(&self, stored: &[u8], after: Vec<u8>) -> Merged {
        let before = (self.round_trip)(stored).ok();
        let is_unchanged = before
            .as_ref()
            .is_some_and(|before| self.is_unchanged(stored, before, &after));
        let mut kept = self.merge(stored, before.as_deref(), after, Style::REPLACE);
        if is_unchanged {
            (kept.contents, kept.lost) = (stored.to_vec(), Vec::new());
        }
        kept
    }

    /// Like [`replace`](Self::replace), for a writer of which only the description is at hand. The round trip is that of any type
    /// that reads the result. Nothing is kept in the opaque parts of the description: see [`dropped_names`](Self::dropped_names).
    pub fn replace_by_description(&self, stored: &[u8], after: Vec<u8>) -> Merged {
        let kept = self.merge(stored, None, after, Style::REPLACE);
        self.or_stored(stored, kept)
    }

    /// Returns the stored contents as the type writes them, with their unknown names, and without aliases and `removed` names.
    ///
    /// Beside unknown names, an absent field that is `None` stays absent: one of them may be its new name.
    ///
    /// # Errors
    ///
    /// Those of the round trip.
    pub fn rewrite(&self, stored: &[u8]) -> Result<Merged> {
        let written = (self.round_trip)(stored)?;
        let kept = self.merge(stored, Some(&written), written.clone(), Style::REWRITE);
        Ok(self.or_stored(stored, kept))
    }

    /// Like [`rewrite`](Self::rewrite), without the unknown fields that have their default in the type that has sent them. The paths of
    /// `stored` stay, since their default may be a change.
    ///
    /// # Errors
    ///
    /// Those of the round trip.
    #[inline]
    pub fn without_defaults(
        &self,
        submitted: &[u8],
        sender: &Type,
        stored: &[Unknown],
    ) -> Result<Vec<u8>> {
        let stored: HashSet<_> = stored.iter().map(|one| &*one.path).collect();
        let is_omitted = &|path: &str, value: &Tree<'_>| {
            !stored.contains(path) && paths::is_default(sender, path, value)
        };
        Ok(Keeper {
            is_omitted,
            ..*self
        }
        .rewrite(submitted)?
        .contents)
    }

    /// A document of an earlier version is converted even if no value changes.
    fn is_unchanged(&self, stored: &[u8], before: &[u8], after: &[u8]) -> bool {
        (stored == before || marker(stored) == marker(after))
            && is_same(before, after, self.round_trip)
    }

    fn or_stored(&self, stored: &[u8], mut kept: Merged) -> Merged {
        if is_same(stored, &kept.contents, self.round_trip) {
            kept.contents = stored.to_vec();
        }
        kept
    }

    /// Without `before`, the description tells what the writer sees.
    fn merge(&self, stored: &[u8], before: Option<&[u8]>, after: Vec<u8>, style: Style) -> Merged {
        if before == Some(stored) || marker(stored) != marker(&after) {
            return after.into();
        }
        let (Some(stored_tree), Some(after_tree)) = (parse(stored), parse(&after)) else {
            return after.into();
        };
        let before = before.and_then(parse);
        let round_trip = before.is_some().then_some(self.round_trip);
        let before = before.unwrap_or_else(|| projection::project(&self.ty.contents, &stored_tree));
        let values = [&stored_tree, &before, &after_tree];
        let reader = round_trip.map(|round_trip| Reader::new(marker(&after), round_trip));
        let inputs = Inputs::new(self, values, reader);
        let style = Style {
            // The crate `pot` has written some types in a form that a marked value does not have.
            keeps_values: style.keeps_values && bonsaidb_pot::is_marked(versions::split(stored).1),
            ..style
        };
        probe::merge(&inputs, style, &after, round_trip)
    }
}

/// Returns the bytes that tell the version.
fn marker(contents: &[u8]) -> &[u8] {
    &contents[..contents.len() - versions::split(contents).1.len()]
}

fn parse(contents: &[u8]) -> Option<Tree<'_>> {
    Tree::parse(versions::split(contents).1).ok()
}

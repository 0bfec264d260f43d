//! `Evaluator`: the entry point for binding expressions to one collection, and the state that its rows share.

use std::sync::{Arc, OnceLock, Weak};

use super::affinity::Variants;
use super::bind::Binder;
use super::derived::{Links, Memo};
use super::stored::StoredReader;
use super::{Column, Contents, Predicate, Row, Updater, path_of};
use crate::expr::reflect::{Boxed, Format, Levels, Reflection};
use crate::expr::syntax::{Filter, Path, Segment, Update};
use crate::value::key::KeyLayout;
use crate::value::names::CollectionName;
use crate::value::serialization::Value;
use crate::{Error, Result};

/// Applies a JSON merge patch to stored contents.
type Patch = Box<dyn Fn(&[u8], &[u8]) -> Result<Vec<u8>> + Send + Sync>;

/// The catalog's knowledge of a collection.
pub(crate) struct Source {
    pub reflection: Option<&'static Reflection>,
    pub id_layout: KeyLayout,
    /// The cached layout of the id inside of options.
    pub id_column_layout: OnceLock<Arc<KeyLayout>>,
    /// The version of the current type.
    pub version: u16,
    /// Splits the version from stored contents.
    pub split_version: fn(&[u8]) -> (u16, &[u8]),
    pub patch: Option<Patch>,
    /// The cached result of [`Reflection::is_plain`].
    pub is_plain: OnceLock<bool>,
    /// Its name and the other collections, once the schema is complete.
    pub links: OnceLock<(CollectionName, Weak<Links>)>,
}

crate::support::debug_fields!(self => Source { id_layout: self.id_layout, version: self.version });

impl Source {
    pub fn format(&self) -> Option<Format> {
        self.reflection?.format
    }

    /// Returns the type of decoded contents, unless they are dynamic.
    pub(super) fn contents(&self) -> Option<Levels> {
        self.format()
            .and(self.reflection)
            .map(|reflection| Levels(reflection.contents))
    }

    pub(super) fn id(&self) -> Option<Levels> {
        Some(Levels(self.reflection?.id)).filter(|id| id.key().is_some())
    }

    /// Decodes contents. Without their type, it also replaces `variants`.
    pub(super) fn decode(&self, contents: &[u8], variants: &mut Variants) -> Result<Boxed> {
        if let Some(format) = self.format() {
            return (format.deserialize)(contents);
        }
        let (version, contents) = (self.split_version)(contents);
        if version != self.version {
            return Err(Error::serialization(format_args!(
                "it has version {version}, and only the program with its types can read it as \
                 version {}",
                self.version
            )));
        }
        variants.clear();
        let value =
            Value::with_variants(contents, &mut |name| _ = variants.insert(name.to_owned()));
        Ok(Box::new(value.map_err(Error::serialization)?))
    }

    /// Whether each field is decoded from its own stored value alone.
    pub(super) fn is_plain(&self) -> bool {
        *self.is_plain.get_or_init(|| {
            self.reflection
                .and_then(|reflection| reflection.is_plain)
                .is_some_and(|test| test())
        })
    }

    pub(super) fn decode_id(&self, id: &[u8]) -> Result<Boxed> {
        match self.id().and_then(Levels::key) {
            Some(key) => (key.decode)(id),
            None => Ok(Box::new(self.id_layout.decode(id)?)),
        }
    }
}

/// The work done so far, and its limit for the current row.
#[derive(Debug, Default)]
pub(super) struct Budget {
    pub steps: u64,
    limit: u64,
    /// The steps by which related rows have raised it.
    raised: u64,
}

impl Budget {
    const STEP_BYTES: usize = 16;
    /// The steps of any row. It also gets 4 for each of its bytes, which are 64 passes over it.
    const ROW_STEPS: u64 = 1 << 18;

    /// Charges one step, and the examination of `bytes`.
    #[inline]
    pub fn spend(&mut self, bytes: usize) -> Result<()> {
        self.steps += 1 + (bytes / Self::STEP_BYTES) as u64;
        if self.steps > self.limit {
            Err(exhausted())
        } else {
            Ok(())
        }
    }

    /// Charges work that the size of the filter bounds.
    #[inline]
    pub fn count(&mut self) {
        self.steps += 1;
    }

    /// Adds the steps of a related row, which had a limit of its own. Its value may take as many again.
    pub fn add_row(&mut self, steps: u64) {
        let more = (2 * steps).min(64 * Self::ROW_STEPS - self.raised);
        self.steps += steps;
        self.limit += more;
        self.raised += more;
    }

    #[inline]
    pub fn begin_row(&mut self, bytes: usize) {
        self.raised = 0;
        self.limit = self.steps + Self::ROW_STEPS + 4 * bytes as u64;
    }
}

#[cold]
fn exhausted() -> Error {
    Error::limit_exceeded(
        "the query takes too many steps for one document: use fewer conditions or changes",
    )
}

/// Binds expressions to a collection, and evaluates them. [`Schematic::evaluator`](crate::schema::Schematic::evaluator) returns one.
///
/// It caches the layout of stored rows, so all rows must come from one database. A clone starts without that cache, and accepts
/// what the original has bound. Binding and evaluation call the program's implementations of serde's traits and of `Key`.
#[derive(Debug)]
pub struct Evaluator {
    pub(super) source: Arc<Source>,
    pub(super) budget: Budget,
    pub(super) stored: StoredReader,
    /// A buffer for key bytes.
    pub(super) key: Vec<u8>,
    pub(super) variants: Variants,
    pub(super) memo: Option<Box<Memo>>,
}

impl Clone for Evaluator {
    fn clone(&self) -> Self {
        Self::new(self.source.clone())
    }
}

impl Evaluator {
    pub(crate) fn new(source: Arc<Source>) -> Self {
        Self {
            source,
            budget: Budget::default(),
            stored: StoredReader::default(),
            key: Vec::new(),
            variants: Variants::new(),
            memo: None,
        }
    }

    /// Binds a filter, in O(n log n) for n constants.
    ///
    /// # Errors
    ///
    /// [`Error::UnknownField`]. [`Error::InvalidRequest`] for a test or constant that does not fit its field. [`Error::LimitExceeded`].
    /// [`Error::Unsupported`] for the equality of a value that may hide a decimal, a time or a `HashSet`, and for a
    /// field that serde hides, as in an untagged enum without [`Fields`](crate::field::Fields).
    pub fn predicate(&self, filter: &Filter) -> Result<Predicate> {
        self.bind_filter(filter, true)
    }

    /// Like [`predicate`](Self::predicate). Unless it `may_trace`, a `Deserialize` gets only the constants of the filter, and a
    /// type without [`Fields`](crate::field::Fields) is opaque.
    ///
    /// # Errors
    ///
    /// Those of [`predicate`](Self::predicate).
    pub fn bind_filter(&self, filter: &Filter, may_trace: bool) -> Result<Predicate> {
        filter.check()?;
        let binder = Binder::new(&self.source);
        let mut root = binder.root();
        root.may_trace = may_trace;
        binder.predicate(&root, filter)
    }

    /// Binds the path of a value to select or to group by.
    ///
    /// # Errors
    ///
    /// [`Error::UnknownField`], [`Error::LimitExceeded`].
    pub fn column(&self, path: &[Segment]) -> Result<Column> {
        let binder = Binder::new(&self.source);
        binder.column(&binder.root(), path)
    }

    /// Binds the path of a value to sort by.
    ///
    /// # Errors
    ///
    /// Those of [`column`](Self::column), also for a type without an order.
    pub fn ordered_column(&self, path: &[Segment]) -> Result<Column> {
        self.column(path)?.ordered()
    }

    /// Binds an update.
    ///
    /// # Errors
    ///
    /// Those of [`predicate`](Self::predicate). [`Error::Unsupported`] if the type of the documents is unknown.
    pub fn update(&self, update: &Update) -> Result<Updater> {
        Updater::bind(&self.source, update)
    }

    /// Returns whether the type of the documents is known. Otherwise, expressions see their stored values.
    #[cfg(any(feature = "json", feature = "search"))]
    pub fn has_type(&self) -> bool {
        self.source.contents().is_some()
    }

    /// Returns the canonical path of a nested field, given by its Rust names. `None` if it is not reflected.
    pub fn path_of(&self, rust_names: &[&str]) -> Option<Path> {
        path_of(self.source.contents()?, rust_names)
    }

    /// Returns the path of the field that is marked `#[natural_id]` or `#[generated_id]`.
    pub fn natural_id(&self) -> Option<Path> {
        self.path_of(&[self.source.reflection?.natural_id?])
    }

    /// Returns the work of all rows so far. A step is about one condition, one element of a list, or 16 bytes examined.
    pub const fn steps(&self) -> u64 {
        self.budget.steps
    }

    /// Begins the evaluation of a document. Its contents are read only when they are needed.
    #[inline]
    pub fn row<'a>(&'a mut self, id: &'a [u8], contents: Contents<'a>) -> Row<'a> {
        self.budget.begin_row(match contents {
            Contents::Plain(bytes) => bytes.len(),
            Contents::Stripped(_, _, length) => length,
            Contents::Decoded(_) => u32::MAX as usize,
        });
        Row::new(self, id, contents)
    }
}

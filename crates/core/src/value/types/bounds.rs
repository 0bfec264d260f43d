//! The limits of a description. A larger type is opaque beyond them, and a description from elsewhere is checked against them.

use super::{DocumentType, Name, Tagging, Type};

/// The most types, aliases and paths of `with` in a description.
pub(crate) const NODES_MAX: usize = 4096;
/// The most types above one.
pub(crate) const DEPTH_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 1024;

/// The error of [`DocumentType::check`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the description of a type is too large, or refers to itself in an invalid way")]
pub struct InvalidType;

impl DocumentType {
    /// Checks a description from the network or from a file. Afterwards, each walk over a value by it ends.
    ///
    /// # Errors
    ///
    /// Fails if it has more than 4,096 parts or 32 levels, or a [`Type::Recursive`] that leads nowhere or consumes no value.
    pub fn check(&self) -> Result<(), InvalidType> {
        let is_valid = self.removed.len() <= NODES_MAX
            && self.removed.iter().all(is_short)
            && self
                .contents
                .is_bounded(Nesting::ROOT, &mut (NODES_MAX - 1));
        is_valid.then_some(()).ok_or(InvalidType)
    }
}

#[derive(Clone, Copy)]
struct Nesting {
    /// The number of types above.
    depth: usize,
    /// How many of the nearest of them stand for the same stored value.
    same_value: usize,
}

impl Nesting {
    const ROOT: Self = Self {
        depth: 0,
        same_value: 0,
    };
}

impl Type {
    /// Makes each part opaque that [`DocumentType::check`] would refuse.
    pub(crate) fn prune(&mut self) {
        self.prune_at(Nesting::ROOT, &mut (NODES_MAX - 1));
    }

    fn prune_at(&mut self, nesting: Nesting, left: &mut usize) {
        let Some(below) = self.admit(nesting, left) else {
            *self = Self::Opaque;
            return;
        };
        for child in self.parts_mut() {
            child.prune_at(below, left);
        }
    }

    fn is_bounded(&self, nesting: Nesting, left: &mut usize) -> bool {
        self.admit(nesting, left).is_some_and(|below| {
            let mut parts = self.parts();
            parts.all(|part| part.is_bounded(below, left))
        })
    }

    /// Takes the size of the next level from `left`, and returns its nesting. Returns `None` if it breaks a limit.
    fn admit(&self, nesting: Nesting, left: &mut usize) -> Option<Nesting> {
        let mut names = Vec::new();
        let (size, is_same_value) = match self {
            Self::Recursive(levels) => {
                let targets = nesting.same_value + 1..=nesting.depth;
                return targets.contains(&usize::from(*levels)).then_some(nesting);
            }
            Self::Struct(one) => {
                for field in &one.fields {
                    names.push(&field.name);
                    names.extend(field.aliases.iter().chain(&field.with));
                }
                (names.len() + one.flattened().len(), false)
            }
            Self::Enum(one) => {
                for variant in &one.variants {
                    names.push(&variant.name);
                    names.extend(&variant.aliases);
                }
                match &one.tagging {
                    Tagging::Internal(tag) => names.push(tag),
                    Tagging::Adjacent(tag, content) => names.extend([tag, content]),
                    Tagging::External | Tagging::Untagged => {}
                }
                (names.len(), one.tagging.is_inline())
            }
            Self::Known(..) | Self::Option(_) => (1, true),
            other => (other.children().count(), false),
        };
        if (size > 0 && nesting.depth == DEPTH_MAX) || !names.into_iter().all(is_short) {
            return None;
        }
        *left = left.checked_sub(size)?;
        Some(Nesting {
            depth: nesting.depth + 1,
            same_value: if is_same_value {
                nesting.same_value + 1
            } else {
                0
            },
        })
    }
}

fn is_short(name: &Name) -> bool {
    name.len() <= NAME_BYTES_MAX
}

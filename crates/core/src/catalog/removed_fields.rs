//! The declaration of the former fields that a program erases: `#[collection(removed = [..])]`.

use super::{Collection, Schematic};
use crate::value::names::CollectionName;
use crate::value::types::{DEPTH_MAX, Node, Type};
use crate::{Error, Result};

impl Schematic {
    /// Declares former fields of `C` whose stored values are no longer kept: a write of a document erases them, and so does
    /// `migrate`. `#[collection(removed = ["tel", "address.floor"])]` calls this.
    ///
    /// A path has the stored names of fields and variants. It has no step for an option, the elements of a list, or the values
    /// of a map. One that matches nothing erases nothing. Opening warns of it while a former field is left, and `migrate` lists
    /// what is left.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`] unless `C` is defined, and [`Error::InvalidRequest`] if the type still reads one of them.
    /// [`Error::Unsupported`] without `#[derive(Collection)]` or the default format, where `migrate` cannot see names.
    pub fn define_removed_fields<C: Collection>(
        &mut self,
        paths: &'static [&'static str],
    ) -> Result<()> {
        self.set_removed(&C::collection_name(), paths)
    }

    fn set_removed(&mut self, name: &CollectionName, paths: &'static [&'static str]) -> Result<()> {
        let collection = self.collection_mut(name)?;
        if !collection.has_names() && !paths.is_empty() {
            return Err(Error::unsupported(format_args!(
                "`removed` cannot erase fields of the collection `{name}`, whose stored names are \
                 not known: declare a new version with `previous`, and run `migrate`"
            )));
        }
        collection.set_removed(paths);
        let root = Node::root(&collection.document_type().contents);
        for path in paths {
            let problem = if path.split('.').any(str::is_empty) {
                "is no path of a field: write it like `address.floor`"
            } else if reads(root, path) {
                "the type still reads: take it out of `removed`, or remove the field or its alias"
            } else {
                continue;
            };
            return Err(Error::invalid_request(format!(
                "`removed` of the collection `{name}` lists `{path}`, which {problem}"
            )));
        }
        Ok(())
    }
}

/// Returns whether a type has the field at a path.
fn reads(node: Node<'_>, path: &str) -> bool {
    /// A list of itself has no field, however deep the search goes.
    fn below(node: Node<'_>, path: &str, unnamed_steps: usize) -> bool {
        let (name, rest) = path.split_once('.').unwrap_or((path, ""));
        let named = match node.ty {
            Type::Struct(one) => one.field(name).map(|field| &field.ty),
            Type::Enum(one) => one.variant(name).map(|variant| &variant.ty),
            Type::Tuple(all) => name.parse().ok().and_then(|index: usize| all.get(index)),
            ty => {
                let inner = ty.children().next_back().filter(|_| unnamed_steps > 0);
                return inner.is_some_and(|ty| below(node.child(ty), path, unnamed_steps - 1));
            }
        };
        named.is_some_and(|ty| rest.is_empty() || reads(node.child(ty), rest))
    }
    below(node, path, DEPTH_MAX)
}

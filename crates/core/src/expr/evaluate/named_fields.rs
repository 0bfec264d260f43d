//! The top-level fields of a collection's struct, from which tools derive the columns of a table.

use super::Evaluator;
use crate::expr::reflect::{Levels, Role, Shape};
use crate::value::key::KeyLayout;

/// A field that is stored under its name.
#[derive(Clone, Debug)]
pub struct NamedField {
    /// The name that serde gives it.
    pub name: &'static str,
    /// The name in the source code.
    pub rust_name: &'static str,
    /// The layout of its type without `Option` and `Box`, if that is a key.
    pub layout: Option<KeyLayout>,
    /// Whether it is marked `#[natural_id]` or `#[generated_id]`.
    pub is_natural_id: bool,
}

impl Evaluator {
    /// Returns the fields in the order of their declaration. There are none unless the contents are a derived struct.
    pub fn named_fields(&self) -> Vec<NamedField> {
        let Some(Shape::Structure(structure)) = self.source.contents().map(Levels::shape) else {
            return Vec::new();
        };
        let (structure, natural_id) = (
            structure(),
            self.source
                .reflection
                .and_then(|reflection| reflection.natural_id),
        );
        let named = structure.children(None).filter(|(_, member)| {
            matches!(member.role(), Role::Plain | Role::Defaulted | Role::Custom)
        });
        let fields = named.map(|(number, member)| NamedField {
            name: member.name(),
            rust_name: member.rust_name(),
            layout: (structure.type_of(number).required().key()).map(|key| (key.layout)()),
            is_natural_id: natural_id == Some(member.rust_name()),
        });
        fields.collect()
    }
}

//! The reading of one field of a document that does not decode as a whole. Access rules need it to tell whose document that is.

use super::step::Step;
use super::{Column, Evaluator, Predicate, dynamic, ranges};
use crate::reflect::Role;
use crate::serialization::Value;

impl Evaluator {
    /// Returns the key of a column, if its field is stored under its current name and with its current type.
    #[cold]
    pub fn salvage_key(&self, column: &Column, contents: &[u8]) -> Option<Vec<u8>> {
        let &[Step::Field(structure, member), ..] = &*column.location.steps else {
            return None;
        };
        let member = &structure.members[member];
        if !self.source.reflection?.is_plain?()
            || !matches!(member.role(), Role::Plain | Role::Defaulted)
        {
            return None;
        }
        let document =
            Value::with_variants((self.source.split_version)(contents).1, &mut |_| {}).ok()?;
        let field = column
            .stored?
            .codec
            .convert(dynamic::child(&document, &member.name().into())?)
            .ok()?;
        column.key_in(&*field, 1, contents.len()).ok()
    }

    /// Evaluates a comparison with constants on [that key](Self::salvage_key).
    #[cold]
    pub fn salvage_match(&self, predicate: &Predicate, contents: &[u8]) -> Option<bool> {
        let Predicate::Ranges(test) = predicate else {
            return None;
        };
        Some(ranges::contains(
            &test.ranges,
            &self.salvage_key(&test.column, contents)?,
        ))
    }
}

//! The key of one field, read without decoding the others. Access rules need it to tell whose document that is, even if it does
//! not decode as a whole.

use bonsaidb_collections::IteratorExt;

use super::step::Step;
use super::{Column, Evaluator, Predicate, Source, dynamic, ranges};
use crate::expr::reflect::{Codec, Role};
use crate::value::serialization::Value;

impl Source {
    /// Returns the key of a column whose type is a key. It decodes the whole document only if the field cannot be read alone.
    #[cfg(feature = "access")]
    pub fn field_key(&self, column: &Column, contents: &[u8]) -> crate::Result<Vec<u8>> {
        let (version, pot) = (self.split_version)(contents);
        if version == self.version
            && let Some((name, codec)) = self.plain_field(column)
            && let Some(field) = codec.read_field(pot, name)
        {
            return column.key_in(&*field, 1, contents.len());
        }
        let document = self.decode(contents, &mut super::affinity::Variants::new())?;
        column.key_in(&*document, 0, contents.len())
    }

    /// Returns the name and type of the field that a column begins with, unless the program's own code decodes it.
    fn plain_field(&self, column: &Column) -> Option<(&'static str, &'static Codec)> {
        let &[Step::Field(structure, member), ..] = &*column.location.steps else {
            return None;
        };
        let member = &structure.members[member];
        let is_plain = self.is_plain() && matches!(member.role(), Role::Plain | Role::Defaulted);
        is_plain.then_some((member.name(), column.stored?.codec))
    }
}

impl Evaluator {
    /// Returns the key of a column, if its field is stored under its current name and with its current type.
    #[cold]
    pub fn salvage_key(&self, column: &Column, contents: &[u8]) -> Option<Vec<u8>> {
        let (name, codec) = self.source.plain_field(column)?;
        let document =
            Value::with_variants((self.source.split_version)(contents).1, &mut |_| {}).ok()?;
        let field = codec
            .convert(dynamic::child(&document, &name.into())?)
            .ok()?;
        column.key_in(&*field, 1, contents.len()).ok()
    }

    /// Evaluates comparisons with constants on [those keys](Self::salvage_key).
    #[cold]
    pub fn salvage_match(&self, predicate: &Predicate, contents: &[u8]) -> Option<bool> {
        let junction = |all: &[Predicate], decisive: bool| {
            let results = all
                .iter()
                .map(|one| self.salvage_match(one, contents))
                .collect_vec();
            if results.contains(&Some(decisive)) {
                Some(decisive)
            } else {
                (!results.contains(&None)).then_some(!decisive)
            }
        };
        let test = match predicate {
            Predicate::Ranges(test) => test,
            Predicate::And(all) => return junction(all, false),
            Predicate::Or(all) => return junction(all, true),
            _ => return None,
        };
        if let Some(key) = self.salvage_key(&test.column, contents) {
            return Some(ranges::contains(&test.ranges, &key));
        }
        // The variant of another release is none of ours.
        let (name, _) = self.source.plain_field(&test.column)?;
        let document =
            Value::with_variants((self.source.split_version)(contents).1, &mut |_| {}).ok()?;
        dynamic::child(&document, &name.into())?;
        matches!(
            test.column.layout()?,
            crate::value::key::KeyLayout::Enum { .. }
        )
        .then_some(false)
    }
}

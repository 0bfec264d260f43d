//! Fingerprints of the field declarations that an expression depends on. An index is rebuilt when its fingerprint
//! changes, so these bytes must be the same in every build of the same source.

use super::predicate::Residual;
use super::step::Step;
use super::{Column, Predicate, RangeTest};
use crate::Result;
use crate::expr::syntax::Segment;
use crate::value::serialization;

impl Column {
    /// Appends the types and serde attributes of the fields on the path, and the layout of the key.
    pub(crate) fn append_fingerprint(&self, bytes: &mut Vec<u8>) -> Result<()> {
        for step in &self.location.steps {
            if let Step::Field(structure, member) | Step::Variant(structure, member) = step {
                bytes.extend(structure.fingerprints[*member].to_le_bytes());
            }
        }
        if self.path().last() == Some(&Segment::Lower) {
            bytes.extend(<[u8; 3]>::from(char::UNICODE_VERSION));
        }
        bytes.extend(serialization::to_vec(&self.layout())?);
        Ok(())
    }
}

impl Predicate {
    /// Appends the fingerprints of all columns.
    pub(crate) fn append_fingerprint(&self, bytes: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::And(all) | Self::Or(all) => {
                all.iter().try_for_each(|one| one.append_fingerprint(bytes))
            }
            Self::Not(inner) => inner.append_fingerprint(bytes),
            Self::Ranges(test) => test.append_fingerprint(bytes),
            Self::Other(test) => match &*test.residual {
                Residual::Ranges(test) => test.append_fingerprint(bytes),
                Residual::Text(column, ..)
                | Residual::Untyped(column, ..)
                | Residual::Missing(column) => column.append_fingerprint(bytes),
                Residual::Any(list, inner) => list
                    .append_fingerprint(bytes)
                    .and(inner.append_fingerprint(bytes)),
                Residual::Fields(one, _, other, _) => one
                    .append_fingerprint(bytes)
                    .and(other.append_fingerprint(bytes)),
            },
        }
    }
}

impl RangeTest {
    fn append_fingerprint(&self, bytes: &mut Vec<u8>) -> Result<()> {
        self.column.append_fingerprint(bytes)?;
        self.each
            .iter()
            .try_for_each(|(element, _)| element.append_fingerprint(bytes))
    }
}

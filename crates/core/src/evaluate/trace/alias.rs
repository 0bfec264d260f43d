//! The detection of serde's aliases, which it lists among the names of fields, and which no serialized value has.

use super::children::named_field;
use super::{Frame, Trace};
use crate::Result;
use crate::evaluate::errors::refused;
use crate::filter::Segment;
use crate::serialization::Value;

/// The most fields of an example, at all depths.
const FIELDS_MAX: usize = 32;

impl Trace {
    /// Fails if the key of this field is an alias. Serde tells the name when the field is given twice.
    pub(super) fn refuse_alias(&self, segment: &Segment) -> Result<()> {
        let mut twice = self.clone();
        let (Some(Frame::Map(before, key)), Some(example)) = (
            twice.frames.last_mut(),
            self.nested_example(&mut (0..FIELDS_MAX)),
        ) else {
            return Ok(());
        };
        let key = key.clone();
        before.push((key.clone(), example.clone()));
        match named_field(&twice.message(example), "duplicate") {
            Some(name) if Some(name) != key.as_str() => Err(refused(
                std::slice::from_ref(segment),
                &format_args!("is only an alias of `{name}`"),
            )),
            _ => Ok(()),
        }
    }

    /// Returns a value that the type takes, if it is a common scalar, a container, or a tuple or struct of these.
    fn nested_example(&self, fuel: &mut std::ops::Range<usize>) -> Option<Value> {
        let empty = || Some(Value::List(Vec::new())).filter(|list| self.accepts(list.clone()));
        self.example().or_else(empty).or_else(|| {
            if let Some((length, _)) = self.length().filter(|_| !self.may_be_map()) {
                let mut items = Vec::new();
                while items.len() < length {
                    fuel.next()?;
                    items.push(
                        self.within(Frame::Tuple(items.clone()))
                            .nested_example(fuel)?,
                    );
                }
                return Some(Value::List(items));
            }
            let mut entries = Vec::new();
            while let Some(reason) = self.refusal(Value::Map(entries.clone())) {
                fuel.next()?;
                let name = Value::from(named_field(&reason, "missing")?);
                let field = self.within(Frame::Map(Vec::new(), name.clone()));
                entries.push((name, field.nested_example(fuel)?));
            }
            Some(Value::Map(entries))
        })
    }
}

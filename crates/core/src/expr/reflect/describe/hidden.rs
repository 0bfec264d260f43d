//! Questions about the parts of a type that serde hides. Their names cannot be listed, but one name or one value can be tested.

use bonsaidb_pot::{Fault, Request};

use super::examples::Examples;
use super::position::{Position, Verdict};
use super::{Describer, traced};
use crate::expr::reflect::Levels;
use crate::value::serialization::{Error, Value};
use crate::value::types::{Step, Type};

impl Levels {
    /// Returns the position of the whole type. Without serde's traits, nothing can be learned there.
    pub fn position(self) -> Position {
        self.codec().map_or(Position::NOWHERE, Position::of)
    }
}

impl Position {
    /// Returns the position one step further. Options and newtypes need no step, and a map takes a key as a field.
    #[must_use]
    pub fn enter(&self, step: &Step) -> Self {
        let mut examples = Examples::new();
        match (step, self.request()) {
            (Step::Field(name), request) => {
                let others = examples.required(self, Vec::new()).entries;
                match request {
                    Some(Request::Struct(_)) => self.entry(&others, (**name).into()),
                    _ => self.unlisted_field(&others, (**name).into()),
                }
            }
            (Step::Variant(name), request) => self.variant(name, request),
            (Step::Position(index), Some(Request::Tuple(length))) => {
                self.element_among(&examples.elements(self, length), *index)
            }
            (Step::Element, Some(Request::Map)) => examples.values(self),
            (Step::Position(_) | Step::Element, _) => self.element(&[]),
            (Step::Key, _) => self.key(),
            (Step::Flattened { .. }, _) => Self::NOWHERE,
        }
    }

    fn variant(&self, name: &str, request: Option<Request>) -> Self {
        if let Some(Request::Struct(fields)) = request
            && let Some((tag, content, _)) = traced::adjacent_tag(self, fields)
        {
            return self.entry(&[(tag.into(), name.into())], content.into());
        }
        match self.fault(Value::Map(Vec::new())) {
            Some(Fault::MissingField(tag)) => self.tagged(tag, name),
            _ => self.entry(&[], name.into()),
        }
    }

    /// Returns whether the struct or variant here reads a field, or `None` if that cannot be learned.
    ///
    /// Serde ignores an unknown field, and refuses a known one that is given twice.
    pub fn has_field(&self, name: &str) -> Option<bool> {
        let required = Examples::new().required(self, Vec::new());
        let mut entries = required.entries;
        let is_required = entries.iter().any(|(key, _)| key.as_str() == Some(name));
        if is_required || required.lacking == Some(name) {
            return Some(true);
        }
        let without = self.fault(Value::Map(entries.clone()));
        entries.resize(entries.len() + 2, (name.into(), Value::None));
        match self.offer(Value::Map(entries)) {
            Verdict::Accepted => Some(false),
            Verdict::Refused(error) if error.fault() == Fault::UnknownField => Some(false),
            Verdict::Refused(error) if Some(error.fault()) != without => Some(true),
            // A flattened struct is read after the fields around it, if the read gets that far.
            Verdict::Refused(_) => (!self.tag.is_empty()).then_some(false),
            Verdict::Unknown => None,
        }
    }

    /// Returns the name of the field that reads this name, which may be an alias. Serde names a field that is given twice.
    pub fn written_field<'n>(&self, name: &'n str) -> Option<&'n str> {
        let mut examples = Examples::new();
        let required = examples.required(self, Vec::new());
        let mut entries = required.entries;
        if required.lacking == Some(name)
            || entries.iter().any(|(key, _)| key.as_str() == Some(name))
        {
            return Some(name);
        }
        let example = examples.find(&self.unlisted_field(&entries, name.into()));
        entries.resize(
            entries.len() + 2,
            (name.into(), example.unwrap_or(Value::None)),
        );
        match self.fault(Value::Map(entries))? {
            Fault::DuplicateField(own) => Some(own),
            _ => None,
        }
    }

    /// Returns the key that the map here writes after it has read one.
    pub fn written_key(&self, key: &str) -> Option<Value> {
        let example = Examples::new().find(&self.entry(&[], key.into()))?;
        match self.round_trip(Value::Map(vec![(key.into(), example)]))? {
            Value::Map(entries) => Some(entries.into_iter().next()?.0),
            _ => None,
        }
    }

    /// Returns the name that the enum here writes after it has read a variant.
    pub fn written_variant(&self, tag: Option<&str>, name: &str) -> Option<Value> {
        Examples::new().written_variant(self, tag, name)
    }

    /// Returns why the type refuses a value here.
    pub fn refusal(&self, value: Value) -> Option<Error> {
        match self.offer(value) {
            Verdict::Refused(error) => Some(error),
            Verdict::Accepted | Verdict::Unknown => None,
        }
    }

    /// Traces the type here. It is opaque in serde's buffer.
    pub fn describe(&self) -> Type {
        Describer::run(true, |describer| describer.trace(self))
    }
}

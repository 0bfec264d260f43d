//! The search for a plain value that a type accepts. A position is reached only past valid values for those before it.

use std::any::TypeId;

use bonsaidb_pot::{Fault, Request};

use super::Cache;
use super::position::{Entries, Position, Verdict};
use crate::expr::reflect::Codec;
use crate::value::serialization::Value;
use crate::value::types::DEPTH_MAX;

/// The most values that are looked for in one description.
const SEARCHES_MAX: usize = 50_000;
/// The most levels that are searched in serde's buffer, where a type is not recognized inside of itself.
const BUFFERED_DEPTH_MAX: usize = 3;

/// Texts for the common types that parse one.
const TEXTS: [&str; 19] = [
    "a",
    "1",
    "00000000-0000-0000-0000-000000000000",
    "2030-01-01T00:00:00Z",
    "2030-01-01T00:00:00+00:00[UTC]",
    "2030-01-01T00:00:00",
    "2030-01-01 00:00:00.0 +00:00:00",
    "2030-01-01 00:00:00.0",
    "2030-01-01",
    "00:00:00",
    "00:00:00.0",
    "PT1S",
    "1.0",
    "127.0.0.1",
    "127.0.0.1:1",
    "::1",
    "https://example.org/",
    "a@example.org",
    "1.0.0",
];

/// The fields without which a struct is not read.
pub(super) struct Required {
    /// An example of each, as far as one was found.
    pub entries: Entries,
    /// The field for which there is no example.
    pub lacking: Option<&'static str>,
    /// Whether the struct accepts the entries.
    pub is_complete: bool,
}

pub(super) struct Examples {
    searches_left: usize,
    /// The types whose example is being looked for. One that needs itself has none.
    open: Vec<(TypeId, Request)>,
}

impl Examples {
    pub const fn new() -> Self {
        Self {
            searches_left: SEARCHES_MAX,
            open: Vec::new(),
        }
    }

    /// Returns a value that the type accepts at a position.
    pub fn find(&mut self, at: &Position) -> Option<Value> {
        self.searches_left = self.searches_left.checked_sub(1)?;
        if at.depth() > DEPTH_MAX || at.buffered_depth() > BUFFERED_DEPTH_MAX {
            return None;
        }
        let Some(asked) = at.ask() else {
            return self.of_request(at, Request::Any);
        };
        if asked.options > 0 {
            return first(at, [Value::None]);
        }
        let Some(key) = asked.value.map(|id| (id, asked.request)) else {
            return self.of_request(at, asked.request);
        };
        if self.open.contains(&key) {
            return None;
        }
        self.open.push(key);
        let example = self.of_request(at, asked.request);
        self.open.pop();
        example
    }

    fn of_request(&mut self, at: &Position, request: Request) -> Option<Value> {
        let texts = || TEXTS.into_iter().chain([""]).map(Value::from);
        match request {
            Request::Unit => first(at, [Value::Unit]),
            Request::Bool => first(at, [true.into(), false.into()]),
            Request::Integer | Request::Float => first(at, [1_u8.into(), 0_u8.into()]),
            Request::Text => first(at, texts()),
            Request::Bytes => first(at, [0, 16, 32].map(|length| vec![0; length].into())),
            Request::List => first(at, [Value::List(Vec::new())]).or_else(|| self.tuple(at, 1)),
            Request::Tuple(length) => self.tuple(at, length),
            Request::Map | Request::Struct(_) => self.map(at),
            Request::Enum(names) => names.iter().find_map(|name| self.variant(at, name)),
            Request::Any => {
                let scalar = first(at, texts().chain([1_u8.into(), true.into()]));
                let empty = || first(at, [Value::List(Vec::new()), Value::None]);
                scalar.or_else(|| self.map(at)).or_else(empty)
            }
        }
    }

    fn tuple(&mut self, at: &Position, length: usize) -> Option<Value> {
        let elements = self.elements(at, length);
        first(
            at,
            (elements.len() == length).then_some(Value::List(elements)),
        )
    }

    fn map(&mut self, at: &Position) -> Option<Value> {
        let required = self.required(at, Vec::new());
        required.is_complete.then_some(Value::Map(required.entries))
    }

    /// Returns a value of one variant of an externally tagged enum.
    pub fn variant(&mut self, at: &Position, name: &str) -> Option<Value> {
        if at.accepts(name.into()) {
            return Some(name.into());
        }
        let content = self.find(&at.entry(&[], name.into()))?;
        Some(Value::Map(vec![(name.into(), content)]))
    }

    /// Returns the name that an enum writes after it has read a variant. `tag` is the field of that name, if it has one.
    pub fn written_variant(
        &mut self,
        at: &Position,
        tag: Option<&str>,
        name: &str,
    ) -> Option<Value> {
        let example = match tag {
            Some(tag) => Value::Map(self.required(at, vec![(tag.into(), name.into())]).entries),
            None => self.variant(at, name)?,
        };
        match (at.round_trip(example)?, tag) {
            (Value::Map(entries), None) => Some(entries.into_iter().next()?.0),
            (Value::Map(entries), _) => {
                Some(entries.into_iter().find(|(key, _)| key.as_str() == tag)?.1)
            }
            (name, _) => tag.is_none().then_some(name),
        }
    }

    /// Returns the first `count` elements of a tuple, or those before one without an example.
    pub fn elements(&mut self, at: &Position, count: usize) -> Vec<Value> {
        let mut elements = Vec::new();
        while elements.len() < count
            && let Some(next) = self.find(&at.element(&elements))
        {
            elements.push(next);
        }
        elements
    }

    /// Returns the position of a tuple's element.
    pub fn element(&mut self, at: &Position, index: usize) -> Position {
        match self.elements(at, index) {
            before if before.len() == index => at.element(&before),
            _ => Position::NOWHERE,
        }
    }

    /// Returns the position of a map's values.
    pub fn values(&mut self, at: &Position) -> Position {
        let key = self.find(&at.key());
        key.map_or(Position::NOWHERE, |key| at.entry(&[], key))
    }

    /// Completes `given` to a value of a struct. Serde names the first missing field, so it is supplied before the next attempt.
    pub fn required(&mut self, at: &Position, given: Entries) -> Required {
        let mut entries = at.tag.clone();
        entries.extend(given);
        let (mut lacking, mut is_listed) = (None, None);
        let is_complete = loop {
            let name = match at.offer(Value::Map(entries.clone())) {
                Verdict::Accepted => break true,
                Verdict::Unknown => break false,
                Verdict::Refused(error) => match error.fault() {
                    Fault::MissingField(name) => name,
                    _ => break false,
                },
            };
            if let Some(index) = entries
                .iter()
                .position(|(key, _)| key.as_str() == Some(name))
            {
                // In a buffer, the field of a struct around this one looks like its own.
                let is_outer = at.buffered_depth() > 0;
                if is_outer {
                    entries.remove(index);
                }
                break is_outer;
            }
            let lists = || matches!(at.request(), Some(Request::Struct(_)));
            let field = if *is_listed.get_or_insert_with(lists) {
                at.entry(&entries, name.into())
            } else {
                at.unlisted_field(&entries, name.into())
            };
            // A struct in a buffer denies the field of one around it.
            if at.buffered_depth() > 0 && field.fault(Value::None) == Some(Fault::UnknownField) {
                break true;
            }
            let Some(example) = self.find(&field) else {
                lacking = Some(name);
                break false;
            };
            entries.push((name.into(), example));
        };
        Required {
            entries,
            lacking,
            is_complete,
        }
    }
}

/// Returns a value of a type, if a struct cannot lack a field of that type.
pub(super) fn of_required(codec: &'static Codec) -> Option<Value> {
    static FOUND: Cache<TypeId, Option<Value>> = Cache::new();
    let find = || {
        let at = Position::of(codec);
        at.ask().filter(|asked| asked.options == 0)?;
        Examples::new().find(&at)
    };
    FOUND.get((codec.id)(), find).clone()
}

/// Returns the first candidate that the type accepts. An enum that refuses one names better ones.
fn first(at: &Position, candidates: impl IntoIterator<Item = Value>) -> Option<Value> {
    for candidate in candidates {
        match at.offer(candidate.clone()) {
            Verdict::Accepted => return Some(candidate),
            Verdict::Unknown => return None,
            Verdict::Refused(error) => {
                if let Fault::UnknownVariant(names) = error.fault() {
                    let mut names = names.iter().map(|name| Value::from(*name));
                    return names.find(|name| at.accepts(name.clone()));
                }
            }
        }
    }
    None
}

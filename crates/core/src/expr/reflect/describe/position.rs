//! `Position`: a place inside of a type, and the ways to ask its `Deserialize` about that place.
//!
//! Each question reads one value of the whole type, which has plain examples on the way to the place.

use std::any::TypeId;
use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::{Fault, Part, Request};

use crate::expr::reflect::{Codec, Structure};
use crate::value::serialization::{Error, Value};

pub(super) type Entries = Vec<(Value, Value)>;

/// A level around a position.
#[derive(Clone, Debug)]
enum Frame {
    /// With the elements before it, and those after it, which only a round trip needs.
    Element(Vec<Value>, Vec<Value>),
    /// With the other entries, and its key.
    Entry(Entries, Value),
    Key,
}

/// A place inside of a type.
#[derive(Clone, Debug)]
pub(crate) struct Position {
    root: Option<&'static Codec>,
    frames: Vec<Frame>,
    /// The number of frames around serde's buffer, if the place is in one. Its errors do not say where they arose.
    buffer: Option<usize>,
    /// The number of options that are already entered.
    options: u8,
    /// The entry that selects a variant of an internally tagged enum.
    pub(super) tag: Entries,
}

/// What a type does when it comes to a position.
pub(super) struct Demand {
    pub request: Request,
    /// The type that its visitor makes, if that has parts.
    pub value: Option<TypeId>,
    /// The number of options around it.
    pub options: u8,
    /// The type of the field or element, followed by the contents of its newtypes.
    pub declared: Vec<TypeId>,
    /// The number of these that mean the same. A wrapper that serde does not show, such as `Reverse`, may change the meaning.
    pub alike: usize,
}

/// The answer of a type to a value.
pub(super) enum Verdict {
    Accepted,
    Refused(Error),
    /// The type cannot be asked, or has panicked.
    Unknown,
}

impl Position {
    /// A place of which nothing can be learned.
    pub const NOWHERE: Self = Self::new(None);

    /// Returns the position of a whole type.
    pub const fn of(codec: &'static Codec) -> Self {
        Self::new(Some(codec))
    }

    const fn new(root: Option<&'static Codec>) -> Self {
        Self {
            root,
            frames: Vec::new(),
            buffer: None,
            options: 0,
            tag: Vec::new(),
        }
    }

    fn within(&self, frame: Frame) -> Self {
        let mut frames = self.frames.clone();
        frames.push(frame);
        Self {
            frames,
            buffer: self.buffer,
            ..Self::new(self.root)
        }
    }

    pub(super) fn some(&self) -> Self {
        Self {
            options: self.options.saturating_add(1),
            ..self.clone()
        }
    }

    pub(super) fn element(&self, before: &[Value]) -> Self {
        self.within(Frame::Element(before.to_vec(), Vec::new()))
    }

    /// Returns the position of one element of a tuple, of which `all` are examples.
    pub(super) fn element_among(&self, all: &[Value], index: usize) -> Self {
        let Some((before, rest)) = all.split_at_checked(index) else {
            return Self::NOWHERE;
        };
        let after = rest.iter().skip(1).cloned().collect_vec();
        self.within(Frame::Element(before.to_vec(), after))
    }

    pub(super) fn key(&self) -> Self {
        self.within(Frame::Key)
    }

    /// Returns the position of a map's value, of a listed field, or of a variant's content. It replaces any of `others`.
    pub(super) fn entry(&self, others: &[(Value, Value)], key: Value) -> Self {
        let others = others.iter().filter(|(other, _)| *other != key);
        self.within(Frame::Entry(others.cloned().collect_vec(), key))
    }

    /// Like [`entry`](Self::entry), for a field that serde may buffer: that of a tagged enum, or of a struct with `flatten`.
    pub(super) fn unlisted_field(&self, others: &[(Value, Value)], key: Value) -> Self {
        let mut field = self.entry(others, key);
        if matches!(field.request(), None | Some(Request::Any)) {
            field.buffer.get_or_insert(self.frames.len());
        }
        field
    }

    /// Returns the position of a variant of an internally tagged enum.
    pub(super) fn tagged(&self, tag: &str, variant: &str) -> Self {
        let mut tagged = self.clone();
        tagged.tag.push((tag.into(), variant.into()));
        tagged
    }

    pub(super) const fn depth(&self) -> usize {
        self.frames.len()
    }

    /// Returns the number of levels below the beginning of serde's buffer.
    pub(super) fn buffered_depth(&self) -> usize {
        self.buffer.map_or(0, |buffer| self.depth() - buffer)
    }

    /// Returns whether the type can be [asked](Self::ask).
    pub(super) const fn is_visible(&self) -> bool {
        self.root.is_some() && self.buffer.is_none()
    }

    /// Returns what the type asks for here, unless it hides that.
    pub(super) fn ask(&self) -> Option<Demand> {
        let root = self.root.filter(|_| self.is_visible())?;
        let keys = self.frames.iter().filter(|one| matches!(one, Frame::Key));
        let (error, options) = guarded(|| root.read_gap(&self.whole(Value::None), keys.count()))??;
        let Fault::Mismatch(request, value) = error.fault() else {
            return None;
        };
        let inner = self.parts_below(&error, self.depth())?;
        let own = error.parts().get(inner.len());
        let own = own.map_or_else(root.id, |part| part.declared);
        let inner = inner.iter().rev();
        let declared = std::iter::once(own).chain(inner.clone().map(|part| part.declared));
        let is_content =
            |(part, outer): &(&Part, TypeId)| part.newtype.is_none_or(|ids| ids.contains(outer));
        Some(Demand {
            request,
            value,
            options: options.saturating_sub(self.options),
            alike: 1 + inner.zip(declared.clone()).take_while(is_content).count(),
            declared: declared.collect_vec(),
        })
    }

    pub(super) fn request(&self) -> Option<Request> {
        Some(self.ask()?.request)
    }

    /// Returns the parts of an error below the first `depth` frames, if it arose within these.
    fn parts_below<'e>(&self, error: &'e Error, depth: usize) -> Option<&'e [Part]> {
        let parts = error.parts();
        let (inner, outer) = parts.split_at(parts.len().checked_sub(depth)?);
        let mut pairs = outer.iter().rev().zip(&self.frames);
        let is_within = pairs.all(|(part, frame)| part.is_key == matches!(frame, Frame::Key));
        is_within.then_some(inner)
    }

    /// Offers a value. The levels around it may lack other parts, which does not count.
    pub(super) fn offer(&self, value: Value) -> Verdict {
        // In a buffer, a field that is missing belongs to a struct around the value, unless that has fields itself.
        let may_lack_fields = self.buffered_depth() == 0 || matches!(value, Value::Map(_));
        let read = self
            .root
            .and_then(|root| guarded(|| root.convert(&self.whole(value)).err()));
        let Some(error) = read else {
            return Verdict::Unknown;
        };
        let is_own = |error: &Error| {
            let is_missing = matches!(error.fault(), Fault::MissingField(_));
            let depth = self.buffer.unwrap_or(self.depth());
            self.parts_below(error, depth).is_some() && (may_lack_fields || !is_missing)
        };
        error
            .filter(is_own)
            .map_or(Verdict::Accepted, Verdict::Refused)
    }

    pub(super) fn accepts(&self, value: Value) -> bool {
        matches!(self.offer(value), Verdict::Accepted)
    }

    pub(super) fn fault(&self, value: Value) -> Option<Fault> {
        Some(self.refusal(value)?.fault())
    }

    /// Returns what the type writes here after it has read a value. That needs examples of all required parts around it.
    pub fn round_trip(&self, value: Value) -> Option<Value> {
        let root = self.root?;
        let written = guarded(|| root.write(&*root.convert(&self.wrap(value, true))?))?;
        let whole = Value::from_slice(&written.ok()?).ok()?;
        self.frames
            .iter()
            .try_fold(whole, |outer, frame| match (frame, outer) {
                (Frame::Element(before, _), Value::List(all)) => all.into_iter().nth(before.len()),
                (Frame::Entry(_, key), Value::Map(all)) => {
                    Some(all.into_iter().find(|(other, _)| other == key)?.1)
                }
                (Frame::Key, Value::Map(all)) => Some(all.into_iter().next()?.0),
                _ => None,
            })
    }

    /// Returns a field after the type has read a value here, even if it would not write that field. `table` must be the root's.
    pub(super) fn member(&self, value: Value, table: &Structure, number: usize) -> Option<Value> {
        let root = self.root.filter(|root| (root.id)() == (table.id)())?;
        guarded(|| {
            let whole = root.convert(&self.wrap(value, true)).ok()?;
            let member = (table.get)(&*whole, number)?;
            Some(table.type_of(number).value(member).ok()?.0)
        })?
    }

    /// Returns a value of the whole type, in which only the values of keys follow `value`.
    fn whole(&self, value: Value) -> Value {
        self.wrap(value, false)
    }

    fn wrap(&self, value: Value, has_later_elements: bool) -> Value {
        self.frames
            .iter()
            .rev()
            .fold(value, |inner, frame| match frame {
                Frame::Element(before, after) => {
                    let after = after.iter().filter(|_| has_later_elements).cloned();
                    Value::List(
                        before
                            .iter()
                            .cloned()
                            .chain([inner])
                            .chain(after)
                            .collect_vec(),
                    )
                }
                Frame::Entry(others, key) => Value::Map(
                    others
                        .iter()
                        .cloned()
                        .chain([(key.clone(), inner)])
                        .collect_vec(),
                ),
                Frame::Key => Value::Map(vec![(inner, Value::None)]),
            })
    }
}

/// Runs a program's code, which may unwrap the error of a read.
fn guarded<T>(run: impl FnOnce() -> T) -> Option<T> {
    catch_unwind(AssertUnwindSafe(run)).ok()
}

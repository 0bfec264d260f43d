//! `Slot`: a part of a described [`Type`], and what its description says about its values.
//!
//! Where the description is opaque, the type is asked for one name or one value. If that tells nothing, the path is refused: a
//! misspelt field would be absent everywhere.

mod children;
mod set;
mod spelling;

use std::borrow::Cow;
use std::sync::OnceLock;

pub(super) use self::set::Slots;

use bonsaidb_collections::IteratorExt;

use super::dynamic::TIME_FIELDS;
use crate::expr::reflect::{Levels, Position};
use crate::value::serialization::Value;
use crate::value::types::{Enum, Kind, Known, Primitive, Step, Tagging, Type};

/// The fuel for finding examples of the required fields of one level.
const LEVEL_FUEL: usize = 16;

/// A part of a type. The type is described only when that is needed.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub root: Levels,
    steps: Vec<Step>,
    /// The types on the way, and last its own. Empty for the root.
    types: Vec<Cow<'static, Type>>,
    /// Whether it is the tag of the enum that is its type.
    is_tag: bool,
    /// Whether it is in a type that hides its fields.
    is_unlisted: bool,
    /// Whether the type may be given values that it refuses. Otherwise, it seems to accept all.
    pub may_trace: bool,
    position: OnceLock<Position>,
}

impl Slot {
    const fn new(root: Levels, may_trace: bool) -> Self {
        Self {
            root,
            steps: Vec::new(),
            types: Vec::new(),
            is_tag: false,
            is_unlisted: false,
            may_trace,
            position: OnceLock::new(),
        }
    }

    /// Returns the type inside of options.
    pub fn ty(&self) -> &Type {
        match self.types.last() {
            Some(ty) => ty,
            None => self.root.describe(self.may_trace).required(),
        }
    }

    fn position(&self) -> &Position {
        self.position.get_or_init(|| {
            if !self.may_trace {
                return Position::NOWHERE;
            }
            let steps = self.steps.iter();
            steps.fold(self.root.position(), |at, step| at.enter(step))
        })
    }

    /// Returns the fuel for a question to the type.
    const fn question_cost(&self) -> usize {
        LEVEL_FUEL * (1 + self.steps.len())
    }

    pub fn kind(&self) -> Option<Kind> {
        if self.is_tag {
            return Some(Kind::Text);
        }
        self.ty().kind()
    }

    /// Returns why the type cannot read a value.
    pub fn refusal(&self, value: &Value) -> Option<String> {
        let error = match (self.types.last().map(|ty| &**ty), value) {
            (None, _) if !self.may_trace => None,
            (None, _) => self.root.codec()?.convert(value).err(),
            (Some(Type::Enum(one)), _) if self.is_tag => return tag_refusal(one, value),
            (Some(Type::Any), _) | (Some(Type::Primitive(Primitive::Text)), Value::Text(_)) => None,
            _ => self.position().refusal(value.clone()),
        };
        Some(error?.message().to_owned())
    }

    pub fn accepts(&self, value: impl Into<Value>) -> bool {
        self.refusal(&value.into()).is_none()
    }

    /// Returns what the type writes after it has read a value, if that can be learned.
    pub fn round_trip(&self, value: &Value) -> Option<Value> {
        if self.steps.is_empty() {
            return self.root.position().round_trip(value.clone());
        }
        self.position().round_trip(value.clone())
    }

    pub fn is_opaque(&self) -> bool {
        matches!(self.ty(), Type::Opaque | Type::Recursive(_))
    }

    fn is_any(&self) -> bool {
        *self.ty() == Type::Any
    }

    /// Whether serde reads it from a buffer, so that only single values can be tried.
    pub fn is_buffered(&self) -> bool {
        self.is_unlisted && self.is_opaque()
    }

    pub fn is_free_text(&self) -> bool {
        matches!(self.ty(), Type::Any | Type::Primitive(Primitive::Text))
    }

    pub fn is_number(&self) -> bool {
        if self.is_opaque() {
            // A decimal takes numbers too, but is serialized as text.
            return self.accepts(1_u8) && (!self.accepts("1") || self.accepts("a"));
        }
        self.is_any() || matches!(self.kind(), Some(Kind::Integer | Kind::Float))
    }

    /// Returns whether it rounds to an `f32`, if that can be learned.
    fn rounds(&self) -> Option<bool> {
        match self.ty() {
            Type::Opaque if !self.may_trace => None,
            Type::Custom(Kind::Float) | Type::Opaque if self.accepts(Value::Float(0.1)) => {
                Some(self.round_trip(&Value::Float(0.1))? == Value::Float(0.1_f32.into()))
            }
            ty => Some(*ty == Type::Primitive(Primitive::Float(32))),
        }
    }

    pub fn is_f32(&self) -> bool {
        self.rounds() == Some(true)
    }

    /// Whether it can be stored as a `SystemTime` or a `Timestamp` is.
    pub fn is_time(&self) -> bool {
        if self.is_opaque() {
            let example =
                |names: [&str; 2]| Value::Map(names.map(|name| (name.into(), 1_u8.into())).into());
            let mut examples = TIME_FIELDS.into_iter().map(example);
            return examples.any(|time| self.accepts(time))
                && !self.accepts(Value::Map(Vec::new()));
        }
        self.is_any() || has_time_fields(self.ty())
    }

    /// Whether the order of its stored values is the type's own.
    pub fn has_stored_order(&self) -> bool {
        match self.ty() {
            Type::Any => true,
            Type::Primitive(primitive) => *primitive != Primitive::Unit,
            Type::Known(Known::Instant, stored) if has_time_fields(stored) => true,
            Type::Known(_, stored) => matches!(stored.kind(), Some(Kind::Integer | Kind::Float)),
            _ => false,
        }
    }

    pub fn may_be_text(&self) -> bool {
        match (self.kind(), self.ty()) {
            (Some(kind), _) => kind == Kind::Text,
            (None, Type::Enum(one)) => {
                one.has_other || matches!(one.tagging, Tagging::External | Tagging::Untagged)
            }
            _ => self.accepts("a") || !self.is_number(),
        }
    }

    pub fn may_have_elements(&self) -> bool {
        match self.ty() {
            Type::Any | Type::List(_) | Type::Set(_) | Type::Map(_) | Type::Tuple(_) => true,
            Type::Custom(kind) => matches!(kind, Kind::Bytes | Kind::List),
            _ => self.is_opaque() && self.accepts(Value::List(Vec::new())),
        }
    }
}

fn has_time_fields(ty: &Type) -> bool {
    match ty {
        Type::Known(_, stored) => has_time_fields(stored),
        Type::Struct(one) => TIME_FIELDS
            .into_iter()
            .any(|names| one.fields.iter().map(|field| &*field.name).eq(names)),
        _ => false,
    }
}

fn tag_refusal(of: &Enum, value: &Value) -> Option<String> {
    let name = value.as_str();
    if name.is_some_and(|name| of.has_other || of.variant(name).is_some()) {
        return None;
    }
    let names = of.variants.iter().map(|one| &*one.name).collect_vec();
    Some(format!(
        "unknown variant, expected one of `{}`",
        names.join("`, `")
    ))
}

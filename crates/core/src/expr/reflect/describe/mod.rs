//! The making of a [`Type`] from three sources: a list of well-known types, the derive's table, and a trace of `Deserialize`.
//!
//! A trace runs the code that reads stored values, so it adds nothing to a program's build. The same type always has the same
//! description, apart from the values of its defaults.

mod defaults;
mod examples;
mod hidden;
mod known;
mod position;
mod table;
mod traced;

use std::any::TypeId;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

use bonsaidb_pot::Request;

pub(crate) use self::defaults::none as absent_option;
use self::examples::Examples;
pub(crate) use self::position::Position;
use super::{Codec, Levels, Shape};
use crate::value::types::{DEPTH_MAX, NODES_MAX, Type};

/// The descriptions by the address and the length of their levels. These are constants, so a program has a fixed number.
static DESCRIBED: RwLock<BTreeMap<(usize, usize), &'static Type>> = RwLock::new(BTreeMap::new());

impl Levels {
    /// Returns the description of the type. The first call runs its `Deserialize`.
    pub fn describe(self) -> &'static Type {
        let key = (self.0.as_ptr().addr(), self.0.len());
        let described = DESCRIBED.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(ty) = described.get(&key) {
            return ty;
        }
        drop(described);
        let ty = Describer::run(true, |describer| {
            describer.describe(self, &Position::NOWHERE)
        });
        let mut described = DESCRIBED.write().unwrap_or_else(PoisonError::into_inner);
        described
            .entry(key)
            .or_insert_with(|| Box::leak(Box::new(ty)))
    }

    /// Like [`describe`](Self::describe). Where a panic ends the program, it runs none of its code: a `Deserialize` that unwraps
    /// must not prevent an opening. A browser opens nothing, and its writes need the whole description to keep what it lacks.
    pub fn describe_for_opening(self) -> Cow<'static, Type> {
        if cfg!(any(panic = "unwind", target_family = "wasm")) {
            return Cow::Borrowed(self.describe());
        }
        Cow::Owned(Describer::run(false, |describer| {
            describer.describe(self, &Position::NOWHERE)
        }))
    }
}

/// A type that is being described, so that it is recognized inside of itself.
struct Ancestor {
    id: TypeId,
    /// A variant with fields has the identity of its enum, and another request.
    request: Option<Request>,
    depth: usize,
}

struct Describer {
    may_trace: bool,
    examples: Examples,
    ancestors: Vec<Ancestor>,
    /// The number of types above the one that is being described.
    depth: usize,
    nodes_left: usize,
}

impl Describer {
    fn run(may_trace: bool, describe: impl FnOnce(&mut Self) -> Type) -> Type {
        let mut ty = describe(&mut Self {
            may_trace,
            examples: Examples::new(),
            ancestors: Vec::new(),
            depth: 0,
            nodes_left: NODES_MAX,
        });
        ty.prune();
        ty
    }

    /// Describes a type. One without a codec of its own is traced at `outer`.
    fn describe(&mut self, levels: Levels, outer: &Position) -> Type {
        if let Some(ty) = levels.codec().and_then(known::describe) {
            return ty;
        }
        let own = levels.codec().map(|codec| self.root(codec));
        let (at, element) = (own.as_ref().unwrap_or(outer), levels.element());
        let inner = |this: &mut Self, at: Position| this.below(|this| this.describe(element, &at));
        match levels.shape() {
            Shape::Leaf => self.trace(at),
            Shape::Pointer(_) => self.describe(element, at),
            Shape::Option(_) => Type::Option(inner(self, at.some()).into()),
            Shape::Set(_) => Type::Set(inner(self, at.element(&[])).into()),
            Shape::List(_) => match (inner(self, at.element(&[])), at.request()) {
                (element, Some(Request::Tuple(length))) => self.array(element, length),
                (element, _) => Type::List(element.into()),
            },
            Shape::Map(_, key) => {
                let keys = self.root(key);
                let key =
                    known::describe(key).unwrap_or_else(|| self.below(|this| this.trace(&keys)));
                let values = match element.codec() {
                    Some(_) => Position::NOWHERE,
                    None => self.examples.values(at),
                };
                Type::Map([key, inner(self, values)].into())
            }
            Shape::Structure(structure) => self.structure(structure(), at),
        }
    }

    fn array(&mut self, element: Type, length: usize) -> Type {
        let Some(left) = self.nodes_left.checked_sub(length) else {
            return Type::List(element.into());
        };
        self.nodes_left = left;
        Type::Tuple(vec![element; length])
    }

    const fn root(&self, codec: &'static Codec) -> Position {
        if self.may_trace {
            Position::of(codec)
        } else {
            Position::NOWHERE
        }
    }

    /// Describes a type one level further down, within the limits.
    fn below(&mut self, describe: impl FnOnce(&mut Self) -> Type) -> Type {
        if self.depth >= DEPTH_MAX || self.nodes_left == 0 {
            return Type::Opaque;
        }
        self.nodes_left -= 1;
        self.depth += 1;
        let ty = describe(self);
        self.depth -= 1;
        ty
    }

    /// Describes a type that may contain itself, or refers to the ancestor that `is_same` selects.
    fn once(
        &mut self,
        (id, request): (TypeId, Option<Request>),
        is_same: impl Fn(&Ancestor) -> bool,
        describe: impl FnOnce(&mut Self) -> Type,
    ) -> Type {
        let depth = self.depth;
        if let Some(same) = self
            .ancestors
            .iter()
            .find(|one| one.id == id && is_same(one))
        {
            return u16::try_from(depth - same.depth).map_or(Type::Opaque, Type::Recursive);
        }
        self.ancestors.push(Ancestor { id, request, depth });
        let ty = describe(self);
        self.ancestors.pop();
        ty
    }
}

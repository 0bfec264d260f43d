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
use std::sync::{PoisonError, RwLock};

use bonsaidb_collections::LiteMap;
use bonsaidb_pot::Request;

pub(crate) use self::defaults::none as absent_option;
use self::examples::Examples;
pub(crate) use self::position::Position;
use super::{Codec, Levels, Shape};
use crate::value::types::{DEPTH_MAX, NODES_MAX, Type};

/// Whether an opening may trace. Where a panic ends the program, a `Deserialize` that unwraps must not prevent it. A browser opens
/// nothing, and its writes need the whole description to keep what it lacks.
pub(crate) const OPENING_MAY_TRACE: bool = cfg!(any(panic = "unwind", target_family = "wasm"));

/// What is found once for each type. A program has a fixed number of these.
struct Cache<K, V: 'static>(RwLock<LiteMap<K, &'static V>>);

impl<K: Ord, V> Cache<K, V> {
    const fn new() -> Self {
        Self(RwLock::new(LiteMap::new()))
    }

    /// `find` runs without the lock.
    fn get(&self, key: K, find: impl FnOnce() -> V) -> &'static V {
        let all = self.0.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = all.get(&key) {
            return known;
        }
        drop(all);
        let found = find();
        let mut all = self.0.write().unwrap_or_else(PoisonError::into_inner);
        all.entry(key).or_insert_with(|| Box::leak(Box::new(found)))
    }
}

impl Levels {
    /// Returns the description of the type. If it `may_trace`, the first call runs the type's `Deserialize`.
    pub fn describe(self, may_trace: bool) -> &'static Type {
        // Levels are constants.
        static DESCRIBED: Cache<(usize, usize, bool), Type> = Cache::new();
        DESCRIBED.get((self.0.as_ptr().addr(), self.0.len(), may_trace), || {
            Describer::run(may_trace, |this| this.describe(self, &Position::NOWHERE))
        })
    }

    /// Returns a value that the type accepts, if one is found.
    #[cfg(feature = "json")]
    pub fn example(self) -> Option<&'static crate::value::serialization::Value> {
        static FOUND: Cache<TypeId, Option<crate::value::serialization::Value>> = Cache::new();
        let find = || Examples::new().find(&self.position());
        FOUND.get(self.id()?, find).as_ref()
    }

    /// Returns the description that an opening [may make](OPENING_MAY_TRACE).
    pub fn describe_for_opening(self) -> &'static Type {
        self.describe(OPENING_MAY_TRACE)
    }
}

/// Returns the number of types below one, unless it contains itself.
fn parts(ty: &Type) -> Option<usize> {
    if matches!(ty, Type::Recursive(_)) {
        return None;
    }
    ty.parts().map(|part| Some(1 + parts(part)?)).sum()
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
            Shape::Leaf | Shape::Reference(_) => match levels.id().filter(|_| self.may_trace) {
                Some(id) => self.trace_whole(id, at),
                None => self.trace(at),
            },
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

    /// Traces a type at its own root, once for all its uses. Only a recursive one depends on the types above it.
    fn trace_whole(&mut self, id: TypeId, at: &Position) -> Type {
        static TRACED: Cache<TypeId, Type> = Cache::new();
        let ty = TRACED.get(id, || Self::run(true, |this| this.trace(at)));
        match parts(ty).and_then(|parts| self.nodes_left.checked_sub(parts)) {
            Some(left) => {
                self.nodes_left = left;
                ty.clone()
            }
            None => self.trace(at),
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

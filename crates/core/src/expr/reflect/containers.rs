//! Reflection of the standard library's options, pointers, lists, sets and maps.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::hash::{BuildHasher, Hash};
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Codec, Reflect, Shape, cast, cast_mut};

/// A type that holds values of one other type.
pub trait Nested {
    type Element;
}

/// The vtable of a type that holds at most one value.
#[derive(Debug)]
pub struct Wrapper {
    pub(crate) get: fn(&dyn Any) -> Option<&dyn Any>,
    pub(crate) get_mut: fn(&mut dyn Any) -> Option<&mut dyn Any>,
}

/// A callback that returns true to stop an iteration.
type Visitor<'a> = &'a mut dyn FnMut(&dyn Any) -> bool;

/// The vtable of a list, set or map. The keys of a list are `usize`, and a set has none.
#[derive(Debug)]
pub struct Container {
    /// Visits the elements, or the values of a map. Returns their total number.
    pub(crate) visit: fn(&dyn Any, Visitor<'_>) -> usize,
    pub(crate) get: for<'a> fn(&'a dyn Any, &dyn Any) -> Option<&'a dyn Any>,
    pub(crate) get_mut: for<'a> fn(&'a mut dyn Any, &dyn Any) -> Option<&'a mut dyn Any>,
}

impl Container {
    pub(crate) fn len(&self, container: &dyn Any) -> usize {
        (self.visit)(container, &mut |_| true)
    }
}

macro_rules! reflect {
    ([$($generics:tt)*] $type:ty => $shape:expr) => {
        impl<T, $($generics)*> Nested for $type {
            type Element = T;
        }

        impl<T: 'static, $($generics)*> Reflect for $type {
            const SHAPE: Shape = $shape;
        }
    };
}

macro_rules! container {
    ($iter:ident) => {
        container!($iter, |_, _| None, |_, _| None)
    };
    ($iter:ident, |$key:ident| $cast:expr) => {
        container!(
            $iter,
            |this, $key| Some(cast::<Self>(this).get($cast)?),
            |this, $key| Some(cast_mut::<Self>(this).get_mut($cast)?)
        )
    };
    ($iter:ident, $get:expr, $get_mut:expr) => {
        &Container {
            visit: |this, visitor| {
                let this = cast::<Self>(this);
                for element in this.$iter() {
                    if visitor(element) {
                        break;
                    }
                }
                this.len()
            },
            get: $get,
            get_mut: $get_mut,
        }
    };
}

reflect!([] Option<T> => Shape::Option(&Wrapper {
    get: |this| Some(cast::<Self>(this).as_ref()?),
    get_mut: |this| Some(cast_mut::<Self>(this).as_mut()?),
}));
reflect!([] Box<T> => Shape::Pointer(&Wrapper {
    get: |this| Some(&**cast::<Self>(this)),
    get_mut: |this| Some(&mut **cast_mut::<Self>(this)),
}));
reflect!([] Arc<T> => Shape::Pointer(&Wrapper {
    get: |this| Some(&**cast::<Self>(this)),
    get_mut: |this| Some(Self::get_mut(cast_mut(this))?),
}));
reflect!([] Vec<T> => Shape::List(container!(iter, |key| *cast::<usize>(key))));
reflect!([] VecDeque<T> => Shape::List(container!(iter, |key| *cast::<usize>(key))));
reflect!([] Box<[T]> => Shape::List(container!(iter, |key| *cast::<usize>(key))));
reflect!([const N: usize] [T; N] => Shape::List(container!(iter, |key| *cast::<usize>(key))));
reflect!([] BTreeSet<T> => Shape::Set(container!(iter)));
reflect!([S: 'static] HashSet<T, S> => Shape::Set(container!(iter)));
reflect!(
    [K: Ord + Serialize + DeserializeOwned + Send + Sync + 'static] BTreeMap<K, T>
    => Shape::Map(container!(values, |key| cast::<K>(key)), &Codec::of::<K>())
);
reflect!(
    [K: Eq + Hash + Serialize + DeserializeOwned + Send + Sync + 'static, S: BuildHasher + 'static]
        HashMap<K, T, S>
    => Shape::Map(container!(values, |key| cast::<K>(key)), &Codec::of::<K>())
);

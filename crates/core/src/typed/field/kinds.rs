//! The kinds of field types, which decide the methods that a typed path has. An `Option` has those of its content.
//!
//! A type of your own may implement one of these traits if it is serialized as that kind of value.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::sync::Arc;

use crate::value::key::TextKey;

/// A type with a length and parts: text, a list, a set or a map.
#[diagnostic::on_unimplemented(
    message = "a field of the type `{Self}` is no text, list, set or map"
)]
pub trait Contains {
    /// `String` for text, and otherwise the type of the elements, or of a map's values.
    type Part;
}

/// Text.
#[diagnostic::on_unimplemented(message = "a field of the type `{Self}` is no text")]
pub trait Text {}

/// A list, a set or a map.
#[diagnostic::on_unimplemented(message = "a field of the type `{Self}` is no list, set or map")]
pub trait Elements: Contains {}

/// A list or set that can grow.
#[diagnostic::on_unimplemented(message = "a field of the type `{Self}` is no list or set")]
pub trait List: Elements {}

/// A list whose elements have positions.
#[diagnostic::on_unimplemented(
    message = "a field of the type `{Self}` has no elements with positions"
)]
pub trait Indexed: Elements {}

/// A map.
#[diagnostic::on_unimplemented(message = "a field of the type `{Self}` is no map")]
pub trait Map: Elements {
    /// The type of the keys.
    type Key;
}

/// A number.
#[diagnostic::on_unimplemented(message = "a field of the type `{Self}` is no number")]
pub trait Numeric {}

macro_rules! kinds {
    (@impl [$($generics:tt)*] $kind:ident, $type:ty, $items:tt) => {
        #[diagnostic::do_not_recommend]
        impl<$($generics)*> $kind for $type $items
    };
    ($($generics:tt $type:ty: $part:ty, $($kind:ident),*;)*) => {$(
        kinds!(@impl $generics Contains, $type, { type Part = $part; });
        $(kinds!(@impl $generics $kind, $type, {});)*
    )*};
}

kinds! {
    [] String: String, Text;
    [] Box<str>: String, Text;
    [] Arc<str>: String, Text;
    [] Cow<'_, str>: String, Text;
    [T] TextKey<T>: String, Text;
    [T] Vec<T>: T, Elements, List, Indexed;
    [T] VecDeque<T>: T, Elements, List, Indexed;
    [T] Box<[T]>: T, Elements, List, Indexed;
    [T, const N: usize] [T; N]: T, Elements, Indexed;
    [T] BTreeSet<T>: T, Elements, List;
    [T, S] HashSet<T, S>: T, Elements, List;
    [K, T] BTreeMap<K, T>: T, Elements;
    [K, T, S] HashMap<K, T, S>: T, Elements;
    [T: Contains] Option<T>: T::Part, ;
}

#[diagnostic::do_not_recommend]
impl<T: Text> Text for Option<T> {}
#[diagnostic::do_not_recommend]
impl<T: Elements> Elements for Option<T> {}
#[diagnostic::do_not_recommend]
impl<T: List> List for Option<T> {}
#[diagnostic::do_not_recommend]
impl<T: Indexed> Indexed for Option<T> {}
#[diagnostic::do_not_recommend]
impl<T: Numeric> Numeric for Option<T> {}

impl<K, T> Map for BTreeMap<K, T> {
    type Key = K;
}

impl<K, T, S> Map for HashMap<K, T, S> {
    type Key = K;
}

#[diagnostic::do_not_recommend]
impl<T: Map> Map for Option<T> {
    type Key = T::Key;
}

macro_rules! numbers {
    ($($type:ty),*) => {$(
        #[diagnostic::do_not_recommend]
        impl Numeric for $type {}
    )*};
}

numbers!(
    u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize, f32, f64
);
#[cfg(feature = "rust_decimal")]
numbers!(rust_decimal::Decimal);

//! The values that a typed field can be compared with or set to.

use std::any::{Any, TypeId};
use std::borrow::Cow;
use std::path::PathBuf;

use serde::Serialize;

use super::Field;
use crate::expr::syntax::{Comparison, Literal, Path, Segment, Test};
use crate::typed::document::CollectionDocument;
use crate::typed::schema::{Collection, Ref, SerializedCollection};
use crate::value::key::TextKey;
use crate::value::serialization::to_vec;

/// A value for a field of the type `T`: a `T` or a reference to one, `&str` for text, a document or an id for a [`Ref`], and a plain value for an option.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no value for a field of the type `{T}`",
    label = "expected `{T}`",
    note = "pass a value of the field's type, or a reference to one; that type needs `Serialize`"
)]
pub trait Constant<T> {
    /// Returns the untyped constant.
    #[doc(hidden)]
    fn to_literal(&self) -> Literal;
}

/// The right side of a comparison with a field of the type `T`: a [`Constant`], or another field of the document `C`.
/// A field of numbers may be of any type.
#[diagnostic::on_unimplemented(
    message = "a field of the type `{T}` cannot be compared with `{Self}`",
    label = "expected `{T}`",
    note = "pass a value of the field's type, a reference to one, or another field of that type; \
            the type needs `Serialize`"
)]
pub trait Operand<C, T> {
    /// Returns the constant, or else the path.
    #[doc(hidden)]
    fn to_untyped(&self) -> Result<Literal, Path>;

    #[doc(hidden)]
    fn to_test(&self, comparison: Comparison) -> Test {
        match self.to_untyped() {
            Ok(literal) => Test::Compare(comparison, literal),
            Err(path) => Test::CompareField(comparison, path),
        }
    }

    #[doc(hidden)]
    fn to_path(&self) -> Path {
        self.to_untyped()
            .map_or_else(|path| path, Literal::into_path)
    }
}

fn literal<T: Serialize + 'static>(value: &T) -> Literal {
    match (value as &dyn Any).downcast_ref::<String>() {
        Some(text) => Literal::Text(text.clone()),
        None => Literal::serialized(to_vec(value), is_text(TypeId::of::<T>())),
    }
}

fn is_text(id: TypeId) -> bool {
    id == TypeId::of::<String>() || id == TypeId::of::<Option<String>>()
}

/// Implements both traits. A blanket implementation would overlap with those for fields.
macro_rules! constants {
    ($([$($generics:tt)*] $given:ty => $field:ty, |$this:ident| $literal:expr;)*) => {$(
        #[diagnostic::do_not_recommend]
        impl<$($generics)*> Constant<$field> for $given {
            fn to_literal(&self) -> Literal {
                let $this = self;
                $literal
            }
        }

        #[diagnostic::do_not_recommend]
        impl<C, $($generics)*> Operand<C, $field> for $given {
            fn to_untyped(&self) -> Result<Literal, Path> {
                Ok(Constant::<$field>::to_literal(self))
            }
        }
    )*};
}

constants! {
    [T: Serialize + 'static] T => T, |this| literal(this);
    [T: Serialize + 'static] &T => T, |this| literal(*this);
    [T: Serialize + 'static] T => Option<T>, |this| some(this);
    [T: Serialize + 'static] &T => Option<T>, |this| some(*this);
    [D: SerializedCollection<PrimaryKey: Serialize> + 'static]
        &CollectionDocument<D> => Ref<D>, |this| literal(&this.header.id);
    [D: SerializedCollection<PrimaryKey: Serialize> + 'static]
        &CollectionDocument<D> => Option<Ref<D>>, |this| some(&this.header.id);
    [] &str => String, |this| Literal::Text((*this).to_owned());
    [] &&str => String, |this| Literal::Text((**this).to_owned());
    [] &str => Option<String>, |this| Literal::Text((*this).to_owned());
    [] &str => Box<str>, |this| Literal::Text((*this).to_owned());
    [] &str => std::sync::Arc<str>, |this| Literal::Text((*this).to_owned());
    [] &str => Option<Box<str>>, |this| Literal::Text((*this).to_owned());
    [] &str => Option<std::sync::Arc<str>>, |this| Literal::Text((*this).to_owned());
    [T] &str => TextKey<T>, |this| Literal::Text((*this).to_owned());
    [T] &str => Option<TextKey<T>>, |this| Literal::Text((*this).to_owned());
    [] &str => PathBuf, |this| Literal::Text((*this).to_owned());
    [] &str => Option<PathBuf>, |this| Literal::Text((*this).to_owned());
    [] &std::path::Path => PathBuf, |this| Literal::of(this);
    [] &std::path::Path => Option<PathBuf>, |this| Literal::of(this);
    [] &str => Cow<'static, str>, |this| Literal::Text((*this).to_owned());
}

/// The usual types of ids. An implementation for all would overlap with the first above: [`Field::id`] serves the others.
macro_rules! ids {
    ($($id:ty),*) => {
        constants! {$(
            [D: Collection<PrimaryKey = $id>] $id => Ref<D>, |this| literal(this);
            [D: Collection<PrimaryKey = $id>] &$id => Ref<D>, |this| literal(*this);
            [D: Collection<PrimaryKey = $id>] $id => Option<Ref<D>>, |this| some(this);
            [D: Collection<PrimaryKey = $id>] &$id => Option<Ref<D>>, |this| some(*this);
        )*}
    };
}

ids!(u8, u16, u32, u64, u128, i16, i32, i64, String);
#[cfg(feature = "uuid")]
ids!(uuid::Uuid);

constants! {
    [D: Collection<PrimaryKey = String>] &str => Ref<D>, |this| Literal::of(this);
    [D: Collection<PrimaryKey = String>] &str => Option<Ref<D>>, |this| Literal::of(this);
}

#[cfg(feature = "rust_decimal")]
constants! {
    [] i32 => rust_decimal::Decimal, |this| literal(&rust_decimal::Decimal::from(*this));
    [] i32 => Option<rust_decimal::Decimal>, |this| some(&rust_decimal::Decimal::from(*this));
}

fn some<T: Serialize + 'static>(value: &T) -> Literal {
    Literal::serialized(to_vec(&Some(value)), is_text(TypeId::of::<T>()))
}

macro_rules! fields {
    ($($given:ty => $field:ty,)*) => {$(
        #[diagnostic::do_not_recommend]
        impl<C, T, P: AsRef<[Segment]>> Operand<C, $field> for $given {
            fn to_untyped(&self) -> Result<Literal, Path> {
                Err(self.path())
            }
        }
    )*};
}

fields! {
    Field<C, T, P> => T,
    &Field<C, T, P> => T,
    Field<C, T, P> => Option<T>,
    &Field<C, T, P> => Option<T>,
    Field<C, Option<T>, P> => T,
    &Field<C, Option<T>, P> => T,
}

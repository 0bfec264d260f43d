//! `Field`: a typed path, and the tree of paths that field syntax walks.
//!
//! `b.address.city` dereferences the path `b.address` to a generated struct of paths. Each such struct is built on first use and
//! kept for the life of the process, so paths are `Copy`. Paths with a run-time index or key own their segments instead.

use std::any::{Any, TypeId};
use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::ops::Deref;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use bonsaidb_collections::LiteMap;

use super::Condition;
use crate::catalog::Collection;
use crate::expr::reflect::Boxed;
use crate::expr::syntax::{DisplayPath, Path, Segment};

/// A type whose fields or variants have typed paths. Derive it.
#[diagnostic::on_unimplemented(
    message = "the fields of `{Self}` have no paths",
    note = "derive them: `#[derive(Fields)]`"
)]
pub trait Fields: 'static {
    /// A struct with a [`Field`] of a document `C` for each field.
    type Paths<C: 'static>: Send + Sync + 'static;

    #[doc(hidden)]
    fn paths<C: 'static>(parent: Static) -> Self::Paths<C>;
}

macro_rules! forward_fields {
    ($($wrapper:ident),*) => {$(
        impl<T: Fields> Fields for $wrapper<T> {
            type Paths<C: 'static> = T::Paths<C>;

            fn paths<C: 'static>(parent: Static) -> T::Paths<C> {
                T::paths(parent)
            }
        }
    )*};
}

forward_fields!(Option, Box, Arc);

/// A path that is written in the program.
#[derive(Clone, Copy, Debug)]
pub struct Static(&'static (Path, OnceLock<Boxed>));

impl AsRef<[Segment]> for Static {
    fn as_ref(&self) -> &[Segment] {
        &self.0.0
    }
}

impl Static {
    pub(super) fn new(path: Path) -> Self {
        Self(Box::leak(Box::new((path, OnceLock::new()))))
    }

    fn children(self, build: fn(Self) -> Boxed) -> &'static dyn Any {
        &**self.0.1.get_or_init(|| build(self))
    }

    /// Returns the path of a member of a struct or enum.
    #[doc(hidden)]
    #[must_use]
    #[inline(never)]
    pub fn member(self, structure: crate::expr::reflect::Shape, number: usize) -> Self {
        let crate::expr::reflect::Shape::Structure(structure) = structure else {
            return self;
        };
        Self::new(joined(
            self.as_ref(),
            &[structure().members[number].segment()],
        ))
    }
}

pub(super) fn joined(path: &[Segment], more: &[Segment]) -> Path {
    [path, more].concat()
}

/// The path from a document `C` to a value of the type `T`.
///
/// If `T` has [`Fields`], so has its path, also through `Option`, `Box`, `Arc` and [`Ref`](crate::schema::Ref). `P` is [`Path`] for a computed path, whose
/// fields are reached by [`field`](Self::field).
pub struct Field<C, T, P = Static> {
    segments: P,
    types: PhantomData<fn(C) -> T>,
}

impl<C, T, P: AsRef<[Segment]>> Field<C, T, P> {
    pub(crate) const fn new(path: P) -> Self {
        Self {
            segments: path,
            types: PhantomData,
        }
    }

    pub(crate) const fn origin(&self) -> &P {
        &self.segments
    }

    pub(super) fn segments(&self) -> &[Segment] {
        self.segments.as_ref()
    }

    pub(super) fn join<U>(&self, more: &[Segment]) -> Field<C, U, Path> {
        Field::new(joined(self.segments(), more))
    }

    /// Returns the untyped path, which has serde's names.
    pub fn path(&self) -> Path {
        self.segments().to_vec()
    }

    /// Returns the same path as an option. Select this if the path leads through an option, a variant, an element, or a reference
    /// whose target may be missing.
    pub fn optional(&self) -> Field<C, Option<T>, Path> {
        self.join(&[])
    }

    /// Returns a field below a computed path: `b.lines.at(0).field(|line| line.price)`.
    pub fn field<U>(&self, choose: impl FnOnce(Field<T, T>) -> Field<T, U>) -> Field<C, U, Path>
    where
        T: 'static,
    {
        self.join(choose(origin()).segments())
    }
}

impl<C, T, P: Clone> Clone for Field<C, T, P> {
    fn clone(&self) -> Self {
        Self {
            segments: self.segments.clone(),
            types: PhantomData,
        }
    }
}

impl<C, T> Copy for Field<C, T> {}

impl<C, T, P: AsRef<[Segment]>> Debug for Field<C, T, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", DisplayPath(self.segments()))
    }
}

impl<C: 'static, T: Fields> Deref for Field<C, T> {
    type Target = T::Paths<C>;

    fn deref(&self) -> &Self::Target {
        crate::expr::reflect::cast(
            self.segments
                .children(|parent| Box::new(T::paths::<C>(parent))),
        )
    }
}

/// The path to a variant of an enum, which has the paths of the variant's fields. A variant with one unnamed field is a [`Field`].
#[derive(Debug)]
pub struct Variant<C, Paths> {
    this: Field<C, ()>,
    paths: Paths,
}

impl<C, Paths> Variant<C, Paths> {
    #[doc(hidden)]
    pub const fn new(path: Static, paths: Paths) -> Self {
        Self {
            this: Field::new(path),
            paths,
        }
    }

    /// Tests whether the enum is of this variant.
    pub fn exists(&self) -> Condition<C> {
        self.this.exists()
    }
}

impl<C, Paths> Deref for Variant<C, Paths> {
    type Target = Paths;

    fn deref(&self) -> &Paths {
        &self.paths
    }
}

/// The paths of a document: its fields, and its id.
#[derive(Debug)]
pub struct Root<C> {
    document: Field<C, C>,
}

impl<C: Collection> Root<C> {
    /// Returns the path of the id.
    pub fn id(&self) -> Field<C, C::PrimaryKey, Path> {
        self.document.join(&[Segment::Id])
    }
}

impl<C> Deref for Root<C> {
    type Target = Field<C, C>;

    fn deref(&self) -> &Field<C, C> {
        &self.document
    }
}

/// Returns the paths of the documents of `C`, which the closures of a query get.
pub fn root<C: 'static>() -> &'static Root<C> {
    crate::expr::reflect::cast(singleton(TypeId::of::<Root<C>>(), |path| {
        Box::new(Root::<C> {
            document: Field::new(path),
        })
    }))
}

/// Returns an empty path.
pub(super) fn origin<C: 'static, T: 'static>() -> Field<C, T> {
    Field::new(*crate::expr::reflect::cast(singleton(
        TypeId::of::<Field<C, T>>(),
        |path| Box::new(path),
    )))
}

/// Returns the one value for a type, which is built from a new empty path.
fn singleton(id: TypeId, build: fn(Static) -> Boxed) -> &'static dyn Any {
    static ALL: RwLock<LiteMap<TypeId, &(dyn Any + Send + Sync)>> = RwLock::new(LiteMap::new());
    if let Some(known) = ALL.read().unwrap_or_else(PoisonError::into_inner).get(&id) {
        return *known;
    }
    let mut all = ALL.write().unwrap_or_else(PoisonError::into_inner);
    *all.entry(id)
        .or_insert_with(|| Box::leak(build(Static::new(Vec::new()))))
}

//! Typed paths through references. A missing, expired or hidden target has `None` at each of them.

use std::sync::Arc;

use super::paths::joined;
use super::{Field, Fields, Static};
use crate::catalog::Collection;
use crate::catalog::other_types::typed_name;
use crate::expr::syntax::{Path, Segment};
use crate::typed::schema::{Ref, Reference};

/// The fields of its target.
impl<D: Collection + Fields> Fields for Ref<D> {
    type Paths<C: 'static> = D::Paths<C>;

    fn paths<C: 'static>(parent: Static) -> Self::Paths<C> {
        D::paths(Static::new(joined(parent.as_ref(), &[target::<D>()])))
    }
}

fn target<D: Collection>() -> Segment {
    Segment::Target(Arc::new(typed_name::<D>()))
}

impl<C, R: Reference, P: AsRef<[Segment]>> Field<C, R, P> {
    /// Returns the same field as the id that it holds. That reads no target.
    pub fn id(&self) -> Field<C, R::Ids, Path> {
        self.join(&[])
    }

    /// Returns the contents of its target. `b.member.target().exists()` tests whether there is one.
    pub fn target(&self) -> Field<C, R::Target, Path> {
        self.join(&[target::<R::Target>()])
    }
}

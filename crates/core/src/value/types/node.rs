//! `Node`: a position in a [`Type`], for walks that follow recursive types.

use super::Type;

/// A type with the types above it. It is never [`Type::Recursive`].
#[derive(Clone, Copy, Debug)]
pub struct Node<'a> {
    /// The type at this position.
    pub ty: &'a Type,
    parent: Option<&'a Self>,
}

impl<'a> Node<'a> {
    /// Returns the position of a whole type.
    pub const fn root(ty: &'a Type) -> Self {
        let ty = match ty {
            Type::Recursive(_) => &Type::Opaque,
            ty => ty,
        };
        Self { ty, parent: None }
    }

    /// Returns the position of one of its [children](Type::children).
    #[must_use]
    pub fn child(&'a self, ty: &'a Type) -> Self {
        let Type::Recursive(levels) = ty else {
            let parent = Some(self);
            return Self { ty, parent };
        };
        let mut above = std::iter::successors(Some(self), |node| node.parent);
        let target = usize::from(*levels).checked_sub(1);
        let target = target.and_then(|levels| above.nth(levels));
        target.map_or(Self::root(&Type::Opaque), |node| *node)
    }
}

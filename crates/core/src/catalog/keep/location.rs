//! `Location`: a position in the writer's description, with its path. Below an opaque part, each key adds to the path.

use std::borrow::Cow;
use std::iter::successors;
use std::rc::Rc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_pot::Tree;

use crate::value::types::{Enum, Struct, Tagging, Type};

/// The most `Option`s around a type. A client's description may have a cycle of them.
const WRAPPERS_MAX: usize = 16;

/// A type with those above it. In a recursive type, it has the shortest path.
#[derive(Clone)]
pub(super) struct Location<'a>(Rc<Level<'a>>);

struct Level<'a> {
    ty: &'a Type,
    name: Option<Cow<'a, str>>,
    parent: Option<Location<'a>>,
}

impl<'a> Location<'a> {
    pub fn root(ty: &'a Type) -> Self {
        let (name, parent) = (None, None);
        Self(Rc::new(Level { ty, name, parent })).unwrapped()
    }

    /// Returns the type, without `Option`s.
    pub fn ty(&self) -> &'a Type {
        self.0.ty
    }

    pub fn as_struct(&self) -> Option<&'a Struct> {
        match self.ty() {
            Type::Struct(one) => Some(one),
            _ => None,
        }
    }

    pub fn as_enum(&self) -> Option<&'a Enum> {
        match self.ty() {
            Type::Enum(one) => Some(one),
            _ => None,
        }
    }

    /// Returns the path of a field or variant at this location.
    pub fn path_of(&self, name: &str) -> String {
        let above = self.and_above().filter_map(|one| one.0.name.as_deref());
        let mut names = [name].into_iter().chain(above).collect_vec();
        names.reverse();
        names.join(".")
    }

    /// Returns the stored name of the variant of `tree`, if this is an enum with names.
    pub fn variant_of(&self, tree: &Tree<'a>) -> Option<&'a str> {
        match (&self.as_enum()?.tagging, tree) {
            (Tagging::External, Tree::Variant(name, _)) => Some(name),
            (Tagging::External, Tree::Map(entries)) => entries.first()?.0.as_str(),
            (Tagging::External, _) => tree.as_str(),
            (Tagging::Internal(tag) | Tagging::Adjacent(tag, _), _) => tree.get(tag)?.as_str(),
            (Tagging::Untagged, _) => None,
        }
    }

    /// Returns the location of a variant's content.
    pub fn variant(&self, name: &'a str) -> Self {
        match self.as_enum().and_then(|one| one.variant(name)) {
            Some(variant) => self.named(&variant.ty, &variant.name),
            None => self.named(&Type::Opaque, name),
        }
    }

    /// Returns the location that has the entries of a map: with an internal tag, that of the variant.
    pub fn entries_of(&self, map: &Tree<'a>) -> Self {
        match (self.tag(), self.variant_of(map)) {
            (Some(_), Some(name)) => self.variant(name),
            _ => self.clone(),
        }
    }

    /// Returns the name of the internal tag.
    pub fn tag(&self) -> Option<&'a str> {
        match &self.as_enum()?.tagging {
            Tagging::Internal(tag) => Some(tag),
            _ => None,
        }
    }

    /// Returns the location of an entry of `map`.
    pub fn entry(&self, map: &Tree<'a>, key: &Tree<'a>) -> Self {
        let name = match (self.ty(), key.as_str()) {
            (Type::Map(both), _) => return self.below(&both[1], None).unwrapped(),
            (_, None) => return self.below(&Type::Opaque, None),
            (_, Some(name)) => name,
        };
        if let Some(field) = self.as_struct().and_then(|one| one.field(name)) {
            return self.named(&field.ty, &field.name);
        }
        match (self.as_enum().map(|one| &one.tagging), self.variant_of(map)) {
            (Some(Tagging::External), Some(variant)) => self.variant(variant),
            (Some(Tagging::Adjacent(_, content)), Some(variant)) if content == name => {
                self.variant(variant)
            }
            _ => self.named(&Type::Opaque, name),
        }
    }

    /// Returns the location of an element.
    pub fn element(&self, position: usize) -> Self {
        let location = match self.ty() {
            Type::List(element) | Type::Set(element) => self.below(element, None),
            Type::Tuple(all) => {
                let ty = all.get(position).unwrap_or(&Type::Opaque);
                self.below(ty, Some(position.to_string().into()))
            }
            _ => self.below(&Type::Opaque, None),
        };
        location.unwrapped()
    }

    fn named(&self, ty: &'a Type, name: &'a str) -> Self {
        self.below(ty, Some(name.into())).unwrapped()
    }

    fn below(&self, ty: &'a Type, name: Option<Cow<'a, str>>) -> Self {
        if let Type::Recursive(levels) = ty
            && let Some(levels) = usize::from(*levels).checked_sub(1)
            && let Some(target) = self.and_above().nth(levels)
        {
            return target.clone();
        }
        let parent = Some(self.clone());
        Self(Rc::new(Level { ty, name, parent }))
    }

    fn unwrapped(mut self) -> Self {
        for _ in 0..WRAPPERS_MAX {
            let (Type::Option(inner) | Type::Known(_, inner)) = self.ty() else {
                break;
            };
            self = self.below(inner, None);
        }
        self
    }

    fn and_above(&self) -> impl Iterator<Item = &Self> {
        successors(Some(self), |location| location.0.parent.as_ref())
    }
}

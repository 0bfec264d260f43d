//! `Step`: one move from a decoded value to a part of it.

use std::any::Any;
use std::sync::Arc;

use super::dynamic::position;
use crate::expr::reflect::{Container, Structure, Wrapper};

#[derive(Clone, Debug)]
pub(super) enum Step {
    Field(&'static Structure, usize),
    /// Stays at an enum if it is of this variant.
    Variant(&'static Structure, usize),
    Some(&'static Wrapper),
    Pointer(&'static Wrapper),
    Element(&'static Container, i64),
    Entry(&'static Container, Arc<dyn Any + Send + Sync>),
    /// The first of these ways that exists: a field that several variants have.
    #[cfg(feature = "json")]
    Either(Vec<Vec<Self>>),
}

impl Step {
    /// Returns whether the part can be absent.
    pub const fn is_partial(&self) -> bool {
        !matches!(self, Self::Field(..) | Self::Pointer(_))
    }

    pub fn get<'a>(&self, value: &'a dyn Any) -> Option<&'a dyn Any> {
        match self {
            Self::Field(structure, member) | Self::Variant(structure, member) => {
                (structure.get)(value, *member)
            }
            Self::Some(wrapper) | Self::Pointer(wrapper) => (wrapper.get)(value),
            Self::Element(list, index) => (list.get)(value, &position(*index, list.len(value))?),
            Self::Entry(map, key) => (map.get)(value, &**key),
            #[cfg(feature = "json")]
            Self::Either(ways) => ways.iter().find_map(|way| walk(way, value)),
        }
    }

    fn get_mut<'a>(&self, value: &'a mut dyn Any) -> Option<&'a mut dyn Any> {
        match self {
            Self::Field(structure, member) => (structure.get_mut)(value, *member),
            Self::Variant(..) => self.get(value).is_some().then_some(value),
            Self::Some(wrapper) | Self::Pointer(wrapper) => (wrapper.get_mut)(value),
            Self::Element(list, index) => {
                let position = position(*index, list.len(value))?;
                (list.get_mut)(value, &position)
            }
            Self::Entry(map, key) => (map.get_mut)(value, &**key),
            #[cfg(feature = "json")]
            Self::Either(ways) => {
                walk_mut(ways.iter().find(|way| walk(way, value).is_some())?, value)
            }
        }
    }
}

pub(super) fn walk<'a>(steps: &[Step], value: &'a dyn Any) -> Option<&'a dyn Any> {
    steps.iter().try_fold(value, |value, step| step.get(value))
}

pub(super) fn walk_mut<'a>(steps: &[Step], value: &'a mut dyn Any) -> Option<&'a mut dyn Any> {
    steps
        .iter()
        .try_fold(value, |value, step| step.get_mut(value))
}

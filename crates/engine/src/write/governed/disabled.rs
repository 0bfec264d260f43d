//! The stand-in for access rules and validators, in a build without them. It opens no schema that has any.

#![allow(clippy::unused_self)] // the signatures are those of the feature

use std::sync::Arc;

use bonsaidb_collections::LiteMap;
use bonsaidb_core::schema::{CollectionName, Schematic, ViewName};

use crate::context::Context;
use crate::views::ViewIndex;

/// The indexes of no membership collection.
pub(super) struct RuleIndexes;

impl RuleIndexes {
    pub const fn new(_: &Schematic, _: &LiteMap<ViewName, Arc<ViewIndex>>) -> Self {
        Self
    }

    pub const fn are_ready(&self, _: &Context) -> bool {
        true
    }
}

pub(super) const fn is_governed(_: &Schematic, _: &CollectionName) -> bool {
    false
}

//! The schema of the database under test, in two releases. The second adds a lazy and an eager view.
// The derive warns of views that their collection does not list. The second release adds those.
#![allow(deprecated)]

use bonsaidb::core::Error;
use bonsaidb::core::document::{CollectionDocument, Emit};
use bonsaidb::core::schema::{
    Collection, CollectionMapReduce, Qualified, ReduceResult, Schema, SchemaName, Schematic, View,
    ViewMapResult, ViewMappedValue, ViewSchema,
};
use bonsaidb::local::config::Builder;
use serde::{Deserialize, Serialize};

pub const DATABASE: &str = "chaos";

/// The schema as one release of the server has it.
#[derive(Debug)]
pub struct Release<const NUMBER: u8>;

impl<const NUMBER: u8> Schema for Release<NUMBER> {
    fn schema_name() -> SchemaName {
        SchemaName::private("chaos")
    }

    fn define_collections(schema: &mut Schematic) -> Result<(), Error> {
        schema.define_collection::<Register>()?;
        schema.define_collection::<Claim>()?;
        schema.define_collection::<Item>()?;
        if NUMBER > 1 {
            schema.define_view(NewLazySums)?;
            schema.define_view(NewEagerSums)?;
        }
        Ok(())
    }
}

/// Adds the schema of a release to a configuration.
pub fn configure<B: Builder>(configuration: B, release: u8) -> anyhow::Result<B> {
    Ok(match release {
        1 => configuration.with_schema::<Release<1>>()?,
        _ => configuration.with_schema::<Release<2>>()?,
    })
}

/// A document that clients read, overwrite and update.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "registers")]
pub struct Register {
    pub value: u64,
}

/// A document that competes for a key of a unique view.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "claims", views = [ClaimsByKey])]
pub struct Claim {
    pub key: u64,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Claim, key = u64, name = "by-key")]
#[view_schema(policy = Unique)]
pub struct ClaimsByKey;

impl CollectionMapReduce for ClaimsByKey {
    fn map<'doc>(&self, claim: CollectionDocument<Claim>) -> ViewMapResult<'doc, Self> {
        claim.header.emit_key(claim.contents.key)
    }
}

/// A document that is inserted once. The server picks its id, so an insert that runs twice leaves two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [Sums])]
pub struct Item {
    pub key: u64,
    pub amount: u64,
}

macro_rules! sums {
    ($view:ident, $name:literal, $policy:ident) => {
        /// The sum of the amounts of each key.
        #[derive(Clone, Debug, View, ViewSchema)]
        #[view(collection = Item, key = u64, value = u64, name = $name)]
        #[view_schema(policy = $policy)]
        pub struct $view;

        impl CollectionMapReduce for $view {
            fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
                let Item { key, amount } = item.contents;
                item.header.emit_key_and_value(key, amount)
            }

            fn reduce(&self, sums: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
                Ok(sums.iter().map(|sum| sum.value).fold(0, u64::wrapping_add))
            }
        }
    };
}
sums!(Sums, "sums", Lazy);
sums!(NewLazySums, "new-lazy-sums", Lazy);
sums!(NewEagerSums, "new-eager-sums", Eager);

//! The conversion of a document id in a typed-in permission rule, such as the `42` of
//! `bonsaidb.shop.orders.document.42`, to the encoded primary key that permission checks compare.

use crate::auth::statements::{Identifier, ResourceName};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncStorageConnection;
use crate::typed::connection::{Database, StorageConnection};
use crate::typed::schema::SchemaSummary;
use crate::value::key::{Key, KeyDescription, KeyEncoding, KeyKind};

#[bonsaidb_macros::twin(methods, optional)]
impl ResourceName<'static> {
    /// Encodes the number in `bonsaidb.DATABASE.COLLECTION.document.42` as the primary key of that collection.
    ///
    /// [`parse_resource_name`](crate::permissions::bonsai::parse_resource_name) knows no schema, and takes it for a `u64`. The name stays as it is if the connection cannot list the
    /// schema, or the key is no integer and no string.
    #[must_use]
    pub async fn with_typed_id_async<C: AsyncStorageConnection>(self, storage: &C) -> Self {
        if numbered_document(&self).is_none() {
            return self;
        }
        let databases = storage.list_databases().await.unwrap_or_default();
        let schemas = storage.list_available_schemas().await.unwrap_or_default();
        typed_id(&self, &databases, &schemas).unwrap_or(self)
    }
}

/// The database, the collection and the number in the name of a document.
fn numbered_document<'a>(
    name: &'a ResourceName<'static>,
) -> Option<(&'a Identifier<'static>, &'a Identifier<'static>, u64)> {
    match name.as_ref() {
        [_, database, collection, kind, Identifier::Integer(number)]
            if *kind == Identifier::from("document") =>
        {
            Some((database, collection, *number))
        }
        _ => None,
    }
}

fn typed_id(
    name: &ResourceName<'static>,
    databases: &[Database],
    schemas: &[SchemaSummary],
) -> Option<ResourceName<'static>> {
    fn encoded<K: TryFrom<u64> + KeyEncoding<K> + for<'k> Key<'k>>(number: u64) -> Option<Vec<u8>> {
        Some(K::try_from(number).ok()?.as_ord_bytes().ok()?.into_owned())
    }

    let (database, collection, number) = numbered_document(name)?;
    let is_used = |schema: &&SchemaSummary| {
        *database == Identifier::Any
            || databases
                .iter()
                .any(|one| one.schema == schema.name && *database == Identifier::from(&one.name))
    };
    let mut collections = schemas
        .iter()
        .filter(is_used)
        .flat_map(SchemaSummary::collections);
    let found = collections.find(|one| *collection == Identifier::from(one.name.to_string()))?;
    let KeyDescription::Basic(kind) = &found.primary_key else {
        return None;
    };
    let id = match kind {
        KeyKind::String => number.to_string().into_bytes(),
        KeyKind::U8 => encoded::<u8>(number)?,
        KeyKind::U16 => encoded::<u16>(number)?,
        KeyKind::U32 => encoded::<u32>(number)?,
        KeyKind::U128 => encoded::<u128>(number)?,
        KeyKind::Usize => encoded::<usize>(number)?,
        KeyKind::I8 => encoded::<i8>(number)?,
        KeyKind::I16 => encoded::<i16>(number)?,
        KeyKind::I32 => encoded::<i32>(number)?,
        KeyKind::I64 => encoded::<i64>(number)?,
        KeyKind::I128 => encoded::<i128>(number)?,
        KeyKind::Isize => encoded::<isize>(number)?,
        _ => return None,
    };
    Some(ResourceName::from(&name.as_ref()[..4]).to_owned().and(id))
}

//! The serialized forms of a `CollectionDocument`: an item of the HTTP API, and the compact one of BonsaiDb 0.5.

use serde::de::{self, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

use super::{CollectionDocument, CollectionHeader, DocumentId};
use crate::typed::schema::SerializedCollection;
use crate::value::document::readable::{CompactHeader, RevisionText};
use crate::value::key::KeyEncoding;
use crate::value::untyped_key::PortableId;

#[derive(Serialize, Deserialize)]
#[serde(rename = "CollectionDocument", deny_unknown_fields)]
struct CompactDocument<PrimaryKey, Contents> {
    header: CompactHeader<PrimaryKey>,
    contents: Contents,
}

#[derive(Serialize)]
#[serde(rename = "CollectionDocument")]
struct Item<Contents> {
    id: PortableId,
    rev: RevisionText,
    doc: Contents,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<u16>,
}

/// Either form. The fields of the compact one are first, since it may be a sequence.
#[derive(Deserialize)]
#[serde(
    rename = "CollectionDocument",
    deny_unknown_fields,
    bound = "PrimaryKey: Deserialize<'de>, Contents: Deserialize<'de>"
)]
struct AnyDocument<PrimaryKey, Contents> {
    #[serde(default, deserialize_with = "some")]
    header: Option<CompactHeader<PrimaryKey>>,
    #[serde(alias = "doc")]
    contents: Contents,
    #[serde(default, deserialize_with = "some")]
    id: Option<PortableId>,
    #[serde(default, deserialize_with = "some")]
    rev: Option<RevisionText>,
    #[serde(default, rename = "version")]
    _version: IgnoredAny,
}

fn some<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}

impl<C: SerializedCollection> Serialize for CollectionDocument<C>
where
    C::PrimaryKey: Serialize,
    C::Contents: Serialize,
{
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (id, revision, contents) = (&self.header.id, self.header.revision, &self.contents);
        if !bonsaidb_pot::is_text(&to) {
            let header = CompactHeader { id, revision };
            return CompactDocument { header, contents }.serialize(to);
        }
        let id = DocumentId::try_from(self).map_err(<S::Error as ser::Error>::custom)?;
        let item = Item {
            id: PortableId::decode(Some(&C::PrimaryKey::layout()), &id),
            rev: RevisionText(revision),
            doc: contents,
            version: Some(C::version()).filter(|version| *version > 1),
        };
        item.serialize(to)
    }
}

impl<'de, C: SerializedCollection> Deserialize<'de> for CollectionDocument<C>
where
    C::PrimaryKey: Deserialize<'de>,
    C::Contents: Deserialize<'de>,
{
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if !from.is_human_readable() {
            let CompactDocument { header, contents } =
                CompactDocument::<C::PrimaryKey, C::Contents>::deserialize(from)?;
            let header = header.into_header();
            return Ok(Self { header, contents });
        }
        let any = AnyDocument::<C::PrimaryKey, C::Contents>::deserialize(from)?;
        let header = match (any.header, any.id, any.rev) {
            (Some(header), None, None) => header.into_header(),
            (None, Some(id), Some(RevisionText(revision))) => {
                let id = id.encode(&C::PrimaryKey::layout());
                let id = id.and_then(|id| id.deserialize::<C::PrimaryKey>());
                let id = id.map_err(<D::Error as de::Error>::custom)?;
                CollectionHeader { id, revision }
            }
            _ => {
                return Err(de::Error::custom(
                    "a document has `id` and `rev`, or `header`",
                ));
            }
        };
        let contents = any.contents;
        Ok(Self { header, contents })
    }
}

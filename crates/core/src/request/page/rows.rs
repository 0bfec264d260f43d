//! The serialized form of the documents of a page. Serde would write and read each digest byte by byte.

use std::fmt;

use arc_bytes::serde::Bytes;
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::value::document::{DocumentId, Header, OwnedDocument, Revision};

pub(super) fn serialize<S: Serializer>(
    documents: &[OwnedDocument],
    to: S,
) -> Result<S::Ok, S::Error> {
    to.collect_seq(documents.iter().map(|OwnedDocument { header, contents }| {
        let Revision { id, sha256 } = header.revision;
        (&header.id, id, Digest(sha256), contents)
    }))
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Vec<OwnedDocument>, D::Error> {
    let rows = Vec::<Row>::deserialize(from)?;
    Ok(rows.into_iter().map(|Row(document)| document).collect())
}

struct Row(OwnedDocument);

impl<'de> Deserialize<'de> for Row {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let (id, number, Digest(sha256), contents) =
            <(DocumentId, u32, Digest, Bytes)>::deserialize(from)?;
        let revision = Revision { id: number, sha256 };
        let header = Header { id, revision };
        Ok(Self(OwnedDocument { header, contents }))
    }
}

struct Digest([u8; 32]);

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_bytes(DigestVisitor)
    }
}

struct DigestVisitor;

impl Visitor<'_> for DigestVisitor {
    type Value = Digest;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("32 bytes")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Digest, E> {
        let digest = bytes.try_into().map(Digest);
        digest.map_err(|_| E::invalid_length(bytes.len(), &self))
    }
}

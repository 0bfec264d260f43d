//! The reverse index of a map/reduce view: from each document id to the index keys that it emitted. An update uses it
//! to find the document's old entries.
//!
//! One row per document with mappings, unless its keys are [derived](crate::documents::replaced): for each key its length (varint) and its bytes, ascending.
//!
//! The row of a [skipped](super::skipped) document holds two empty keys, which no map function can produce.

use crate::varint;
use crate::views::mapping::Emissions;

/// The prefix of a skipped document's row.
const UNREADABLE: &[u8] = &[0, 0];

/// Encodes the row of a document, if it needs one.
pub fn row(emissions: &Emissions, derives_keys: bool) -> Option<Vec<u8>> {
    emissions.has_row(derives_keys).then(|| {
        let mut bytes = Vec::with_capacity(32);
        push(emissions, &mut bytes);
        bytes
    })
}

/// Appends the stored form.
fn push(emissions: &Emissions, bytes: &mut Vec<u8>) {
    if emissions.unreadable().is_some() {
        bytes.extend_from_slice(UNREADABLE);
    }
    for key in emissions.keys() {
        varint::push_bytes(key, bytes);
    }
}

/// The keys of a stored row, or `None` if it is damaged.
pub fn decode(mut bytes: &[u8]) -> Option<Vec<&[u8]>> {
    if is_unreadable(bytes) {
        return Some(Vec::new());
    }
    let mut keys = Vec::new();
    while !bytes.is_empty() {
        keys.push(varint::split_bytes(&mut bytes)?);
    }
    Some(keys)
}

/// Whether the row is of a document that could not be read.
pub fn is_unreadable(row: &[u8]) -> bool {
    row.starts_with(UNREADABLE)
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::arc_bytes::serde::Bytes;
    use bonsaidb_core::document::{DocumentId, Header, Revision};
    use bonsaidb_core::schema::view::map;

    use super::*;

    #[test]
    fn rows_round_trip() {
        let keys = [&b""[..], b"a", &[7; 300]];
        let source = Header {
            id: DocumentId::from_u64(1),
            revision: Revision::new(b""),
        };
        let mappings = keys.map(|key| map::Serialized {
            source: source.clone(),
            key: Bytes::from(key),
            value: Bytes::default(),
        });
        let bytes = row(&Emissions::new(mappings.to_vec()), false).unwrap();
        assert_eq!(decode(&bytes).unwrap(), keys);
        assert!(!is_unreadable(&bytes));
        assert!(decode(&bytes[..bytes.len() - 1]).is_none());
        assert!(decode(&[5, 1]).is_none());
        assert_eq!(row(&Emissions::default(), false), None);
    }

    #[test]
    fn a_document_that_could_not_be_read_has_a_row_without_keys() {
        let revision = Revision::new(b"?");
        let bytes = row(
            &Emissions::of_unreadable(revision, "a reason".to_owned()),
            true,
        )
        .unwrap();
        assert_eq!(decode(&bytes).unwrap(), <[&[u8]; 0]>::default());
        assert!(is_unreadable(&bytes));
    }
}

//! The object names and encodings of full backups, which are compatible with BonsaiDb 0.5.
//!
//! [`Storage::backup`](crate::Storage::backup) writes this layout:
//!
//! | container | object name | object |
//! |---|---|---|
//! | the collection | the id of a document as text, in [its encoding](KeyLayout::to_v05) | the contents |
//! | [`KEYS`] | `NAMESPACE._key._KEY` | the entry in Pot |

use bonsaidb_core as core;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::support::hex;
use bonsaidb_core::key::{KeyKind, KeyLayout};
use bonsaidb_core::keyvalue::{Timestamp, Value};
use bonsaidb_core::serialization;
use bonsaidb_engine::tables::split_row_key;
use serde::{Deserialize, Serialize};

use crate::Result;
use crate::kv::{Entry, row_key_of};

/// The container of the key-value store.
pub(super) const KEYS: &str = "_kv";

/// The separator between a namespace and a key.
pub(super) const SEPARATOR: &str = "._key._";

/// An entry of the key-value store.
#[derive(Serialize, Deserialize)]
struct StoredEntry {
    value: Value,
    expiration: Option<Timestamp>,
    #[serde(default)]
    last_updated: Timestamp,
}

/// Returns the name of a document's object. `layout` is that of the collection's ids.
pub(super) fn document_name(layout: &KeyLayout, id: &DocumentId) -> Result<String> {
    // An id need not be a valid key of the collection's type.
    let v05_id = layout.to_v05(id);
    let mut name = match &v05_id {
        Some(bytes) => DocumentId::try_from(&bytes[..])?.to_string(),
        None => id.to_string(),
    };
    if is_text(layout) && !is_plain_text(id) && name.contains('$') {
        name.insert(0, '0'); // 0.5 never writes this form, so it is unambiguous.
    }
    if document_id(layout, &name).as_ref() != Some(id) {
        let id = display::Id(id);
        let text = format!(
            "document {id} cannot be stored in a backup: its id is not a valid key of its \
             collection"
        );
        return Err(core::Error::damaged(text).into());
    }
    Ok(name)
}

/// Parses an object name as a document id.
pub(super) fn document_id(layout: &KeyLayout, name: &str) -> Option<DocumentId> {
    let verbatim = || DocumentId::try_from(name.as_bytes()).ok();
    match name.parse::<DocumentId>() {
        // 0.5 writes text verbatim, even if it would parse that text as a number.
        Ok(id) if is_text(layout) && !is_plain_text(&id) && id.to_string() == name => verbatim(),
        Err(_) if is_text(layout) => verbatim(),
        Err(_) => None,
        Ok(id) => match layout.from_v05(&id) {
            Some(bytes) => DocumentId::try_from(&bytes[..]).ok(),
            None => Some(id),
        },
    }
}

fn is_text(layout: &KeyLayout) -> bool {
    *layout == KeyLayout::Basic(KeyKind::String)
}

fn is_plain_text(id: &[u8]) -> bool {
    std::str::from_utf8(id).is_ok_and(|text| !text.contains(char::is_control))
}

/// Returns the object name for the row key of an entry.
pub(super) fn key_name(row: &[u8]) -> Option<String> {
    let (namespace, key) = split_row_key(row)?;
    let name = [namespace, SEPARATOR, key].concat();
    // The namespace may contain the separator, or end with a part of it.
    let round_trips = row_key(&name).is_some_and(|read| read == row);
    Some(if round_trips { name } else { hex::encode(row) })
}

/// Parses an object name as the row key of an entry.
pub(super) fn row_key(name: &str) -> Option<Vec<u8>> {
    match name.split_once(SEPARATOR) {
        Some((namespace, key)) => row_key_of(Some(namespace), key).ok(),
        None => hex::decode(name).filter(|row_key| split_row_key(row_key).is_some()),
    }
}

pub(super) fn encode(entry: Entry) -> Result<Vec<u8>> {
    Ok(serialization::to_vec(&StoredEntry {
        value: entry.value,
        expiration: entry.expiration,
        last_updated: Timestamp::now(),
    })?)
}

pub(super) fn decode(object: &[u8]) -> Result<Entry, serialization::Error> {
    let StoredEntry {
        value, expiration, ..
    } = serialization::from_slice(object)?;
    Ok(Entry { value, expiration })
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::key::KeyEncoding;

    use super::*;

    fn id(bytes: &[u8]) -> DocumentId {
        DocumentId::try_from(bytes).unwrap()
    }

    #[test]
    fn document_names_round_trip() {
        let text = String::layout();
        let names = [
            "", "a", "a b", "$1", "$100", "a$5", "0$1", "Ünï", "\u{7f}", "\0", "\0\u{1}", "\u{1}",
            "2$", "..",
        ];
        let mut seen = Vec::new();
        for name in names {
            let stored = document_name(&text, &id(name.as_bytes())).unwrap();
            assert_eq!(
                document_id(&text, &stored),
                Some(id(name.as_bytes())),
                "{stored}"
            );
            assert!(!seen.contains(&stored), "{stored}");
            seen.push(stored);
        }
        // 0.5 writes these names, but cannot read them back.
        for name in ["$100", "a$5", "with $ign", "cafe$"] {
            assert_eq!(
                document_id(&text, name),
                Some(id(name.as_bytes())),
                "{name}"
            );
        }
        assert_eq!(
            document_id(&text, "$c39c6ec3af"),
            Some(id("Ünï".as_bytes()))
        );
        let signed = i32::layout();
        let minus_one = DocumentId::new(&-1_i32).unwrap();
        assert_eq!(document_name(&signed, &minus_one).unwrap(), "$ffffffff");
        assert_eq!(document_id(&signed, "$ffffffff"), Some(minus_one));
        assert_eq!(document_id(&signed, "no-id$"), None);
    }

    #[test]
    fn key_names_round_trip() {
        for (namespace, key, name) in [
            ("", "key", "._key._key"),
            ("a.b", "._key._", "a.b._key._._key._"),
            ("a._key._", "b", ""),
            ("a._key", "b", ""),
        ] {
            let row = row_key_of(Some(namespace), key).unwrap();
            let stored = key_name(&row).unwrap();
            assert_eq!(stored == name, !name.is_empty(), "{stored}");
            assert_eq!(row_key(&stored), Some(row));
        }
        assert_eq!(row_key("something else"), None);
    }
}

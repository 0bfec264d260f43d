//! The object names and encodings in a backup of BonsaiDb 0.5.
//!
//! | container | object name | object |
//! |---|---|---|
//! | the collection | the id of a document as text, in [its encoding](KeyLayout::from_v05) | the contents |
//! | [`KEYS`] | `NAMESPACE._key._KEY` | the entry in Pot |

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::key::{KeyKind, KeyLayout};
use bonsaidb_core::keyvalue::{Timestamp, Value};
use bonsaidb_core::serialization;
use serde::Deserialize;

use crate::kv::{Entry, row_key_of};

/// The container of the key-value store.
pub(super) const KEYS: &str = "_kv";

/// The separator between a namespace and a key.
const SEPARATOR: &str = "._key._";

/// An entry of the key-value store.
#[derive(Deserialize)]
struct StoredEntry {
    value: Value,
    expiration: Option<Timestamp>,
}

/// Parses an object name as a document id.
pub(super) fn document_id(layout: &KeyLayout, name: &str) -> Option<DocumentId> {
    let verbatim = || DocumentId::try_from(name.as_bytes()).ok();
    match name.parse::<DocumentId>() {
        // 0.5 writes text verbatim, even if it would parse that text as a number.
        Ok(id) if is_text(layout) && !is_plain_text(&id) => verbatim(),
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

/// Parses an object name as the row key of an entry.
pub(super) fn row_key(name: &str) -> Option<Vec<u8>> {
    let (namespace, key) = name.split_once(SEPARATOR)?;
    row_key_of(Some(namespace), key).ok()
}

pub(super) fn decode_entry(object: &[u8]) -> Result<Entry, serialization::Error> {
    let StoredEntry { value, expiration } = serialization::from_slice(object)?;
    Ok(Entry { value, expiration })
}

/// Whether this is a file that macOS has added.
pub(super) fn is_metadata(name: &str, object: &[u8]) -> bool {
    name == ".DS_Store" && object.starts_with(b"\0\0\0\x01Bud1")
        || name.starts_with("._") && object.starts_with(b"\0\x05\x16\x07") // AppleDouble, RFC 1740
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::key::KeyEncoding;

    use super::*;

    fn id(bytes: &[u8]) -> DocumentId {
        DocumentId::try_from(bytes).unwrap()
    }

    #[test]
    fn document_names_are_parsed() {
        let text = String::layout();
        // 0.5 writes these names, but cannot read them back.
        for name in ["a b", "0$1", "$100", "a$5", "with $ign", "cafe$"] {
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
        assert_eq!(document_id(&signed, "$ffffffff"), Some(minus_one));
        assert_eq!(document_id(&signed, "no-id$"), None);
    }

    #[test]
    fn key_names_are_parsed() {
        for (namespace, key, name) in [
            ("", "key", "._key._key"),
            ("a.b", "._key._", "a.b._key._._key._"),
        ] {
            let row = row_key_of(Some(namespace), key).unwrap();
            assert_eq!(row_key(name), Some(row));
        }
        assert_eq!(row_key("something else"), None);
    }
}

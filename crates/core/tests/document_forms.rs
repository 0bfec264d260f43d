//! The serialized forms of headers, documents and pages. The tests of `bonsaidb-http` compare their JSON with that of its routes.

use bonsaidb_core::document::{CollectionDocument, CollectionHeader, Revision};
use bonsaidb_core::find::ResultPage;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::serialization::{from_slice, to_vec};
use serde::{Deserialize, Serialize};
use serde_json::{from_value, json};

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "memos")]
struct Memo {
    text: String,
}

fn memo() -> CollectionDocument<Memo> {
    let (id, revision) = (u64::MAX, Revision::with_id(3, b"one"));
    CollectionDocument {
        header: CollectionHeader { id, revision },
        contents: Memo { text: "a".into() },
    }
}

#[test]
fn the_json_of_0_5_is_read() {
    let CollectionDocument { header, contents } = memo();
    let former = json!({"id": header.id, "revision": header.revision});
    assert_eq!(
        from_value::<CollectionHeader<u64>>(former.clone()).unwrap(),
        header
    );
    let read = |json| from_value::<CollectionDocument<Memo>>(json).ok();
    assert_eq!(
        read(json!({"header": former, "contents": contents})),
        Some(memo())
    );
    assert_eq!(read(json!([former, contents])), Some(memo()));
    assert_eq!(
        read(json!({"header": former, "contents": contents, "other": 1})),
        None
    );
    assert_eq!(read(json!({"id": 1, "rev": "3-00", "doc": contents})), None);
}

#[test]
fn other_formats_read_what_they_write() {
    let (items, next) = (vec![memo()], Some("token".to_owned()));
    let value = (memo().header, ResultPage { items, next });
    assert_eq!(
        from_slice(&to_vec(&value).unwrap()).ok().as_ref(),
        Some(&value)
    );
    #[cfg(feature = "compat")]
    {
        use bonsaidb_core::transmog_pot::pot;

        let compact = pot::to_vec(&value).unwrap();
        assert!(compact.windows(8).any(|name| name == b"contents"));
        assert_eq!(pot::from_slice(&compact).ok().as_ref(), Some(&value));
    }
}

/// An earlier release must read them.
#[test]
fn stored_documents_and_headers_keep_their_fields() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct FormerHeader {
        id: u64,
        revision: Revision,
    }
    #[derive(Debug, Deserialize)]
    struct FormerDocument {
        header: FormerHeader,
        contents: Memo,
    }

    let stored = to_vec(&(memo().header, memo())).unwrap();
    let (header, document): (FormerHeader, FormerDocument) = from_slice(&stored).unwrap();
    assert_eq!(
        (header.id, header.revision),
        (u64::MAX, memo().header.revision)
    );
    assert_eq!(
        (document.header, document.contents),
        (header, memo().contents)
    );
}

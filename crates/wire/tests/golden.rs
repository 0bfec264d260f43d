//! Golden tests of the protocol bytes in `docs/internals/protocol.md`. Third-party clients rely on them, so they must
//! not change within a version.

use std::time::Duration;

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{AccessPolicy, Range, SerializedQueryKey, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::page::{Page, Selection};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::query::{
    HitDetails, SearchContext, SearchQuery, SearchResults, SearchStatistics,
};
use bonsaidb_core::internal::request::query::{Projection, Query};
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::networking::CURRENT_PROTOCOL_VERSION;
use bonsaidb_core::schema::{CollectionName, Name, Qualified, ViewName};
use bonsaidb_core::search::Snippet;
use bonsaidb_testkit::messages::Messages;
use bonsaidb_wire::{
    ApiMessage, Connection, Control, Delivery, Envelope, Fault, Health, HttpResponse, Limits,
    NewSession, Side, Stamp, WriteNumber, encode,
};

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().map(|byte| format!("{byte:02x}"));
    digits.collect::<Vec<_>>().join(" ")
}

#[test]
fn all_messages_keep_their_golden_layout() {
    Messages::default()
        .with::<Envelope<'_>>()
        .with::<CallerTypes>()
        .with::<Request>()
        .with::<Control>()
        .with::<Response>()
        .with::<Fault>()
        .with::<bonsaidb_core::Error>()
        .with::<NewSession>()
        .with::<Delivery>()
        .with::<Stamp>()
        .with::<ApiMessage>()
        .with::<HttpResponse>()
        .with::<Health>()
        .assert_golden(env!("CARGO_MANIFEST_DIR"), CURRENT_PROTOCOL_VERSION);
}

#[test]
fn hello_bytes_are_stable() {
    for (side, limit) in [(Side::Client, "00 00 00 10"), (Side::Server, "00 00 00 04")] {
        let mut connection = Connection::new(side, [7; 16], Limits::new(side), Duration::ZERO);
        let mut sent = Vec::new();
        connection.transmit(&mut sent);
        let identity = ["07"; 16].join(" ");
        let version = "62 6f 6e 73 61 69 64 62 2e 31 30";
        let expected =
            format!("27 00 00 00 00 00 00 00 {version} {identity} {limit} 00 04 00 00 00 00 10 00");
        assert_eq!(hex(&sent), expected);
    }
}

#[test]
fn request_bytes_are_stable() {
    let get = Request::Get(CollectionName::private("notes"), DocumentId::from_u64(258));
    let get = encode(&get).unwrap();
    let request = Envelope {
        session: 1,
        timeout_ms: 60_000,
        ..Envelope::new(Some("db"), &get)
    };
    let expected = "01 e0 d4 03 00 00 01 02 64 62 18 05 07 70 72 69 76 61 74 65 05 6e 6f 74 65 73 \
                    08 00 00 00 00 00 00 01 02 00";
    assert_eq!(hex(&encode(&request).unwrap()), expected);
    assert_eq!(hex(&encode(&Response::Document(None)).unwrap()), "05 00");
    let request = Envelope {
        write: Some(WriteNumber { slot: 3, number: 4 }),
        database: None,
        operation: &encode(&Control::CreateSubscriber("db".to_owned())).unwrap(),
        ..request
    };
    assert_eq!(
        hex(&encode(&request).unwrap()),
        "01 e0 d4 03 01 03 04 00 00 04 03 02 64 62 00"
    );
}

#[test]
fn write_bytes_are_stable() {
    use bonsaidb_core::keyvalue::{Command, KeyOperation};
    use bonsaidb_core::transaction::Operation;

    let insert = Operation::insert(CollectionName::private("notes"), None, b"a".to_vec());
    assert_eq!(
        hex(&encode(&Request::write(insert)).unwrap()),
        "00 01 07 70 72 69 76 61 74 65 05 6e 6f 74 65 73 00 00 01 61 00 00 00 00 00 00 00 00"
    );
    let deletion = KeyOperation {
        namespace: None,
        key: "k".to_owned(),
        command: Command::Delete,
    };
    assert_eq!(
        hex(&encode(&Request::write(deletion)).unwrap()),
        "00 00 01 00 01 00 01 6b 04 00 00 00 00 00 00 01"
    );
}

#[test]
fn selection_bytes_are_stable() {
    let (name, ids) = (CollectionName::private("notes"), Range::default());
    let ids = ids.after(DocumentId::from_u32(258));
    let documents = Selection::documents(&name, ids, Sort::Descending, Some(300), true);
    let notes = "07 70 72 69 76 61 74 65 05 6e 6f 74 65 73";
    let expected = format!(
        "07 01 {notes} 03 01 04 00 04 05 04 00 00 01 02 01 01 04 01 00 00 01 ac 02 00 00 00 00 01 \
         00 00 00"
    );
    let read = |selection| hex(&encode(&Request::Select(selection)).unwrap());
    assert_eq!(read(documents), expected);
    let mappings = Selection::Mappings {
        query: ViewQuery {
            view: ViewName {
                collection: CollectionName::private("notes"),
                name: Name::new("by-tag"),
            },
            key: Some(SerializedQueryKey::Matches(Bytes::from(&b"a"[..]))),
            prefix: Bytes::default(),
            after: "2a".to_owned(),
            order: Sort::Ascending,
            limit: None,
            access_policy: AccessPolicy::UpdateBefore,
            skip_unreadable: false,
            unconfined: None,
        },
        with_documents: true,
    };
    let expected =
        format!("07 00 {notes} 06 62 79 2d 74 61 67 01 00 01 61 00 02 32 61 00 00 00 00 01");
    assert_eq!(read(mappings), expected);
}

#[test]
fn search_bytes_are_stable() {
    let mut search = SearchQuery::new("ab");
    (search.snippet_words, search.is_paged) = (12, true);
    let mut query = Query::new(CollectionName::private("notes"));
    query.search = Some(Box::new(search));
    let bytes = "07 70 72 69 76 61 74 65 05 6e 6f 74 65 73 00 00 00 00 00 00 00 00 00 00 00 00 01 \
                 02 61 62 00 00 0c 01 00";
    let select = Request::Select(query.clone().select(Projection::Headers));
    assert_eq!(hex(&encode(&select).unwrap()), format!("07 01 {bytes} 01"));
    let pin = Request::PinSearch(Box::new(query), 9);
    assert_eq!(hex(&encode(&pin).unwrap()), format!("10 {bytes} 09"));

    let statistics = SearchStatistics {
        documents: 5,
        words: 6,
        frequencies: vec![4],
    };
    let response = Response::from(statistics.clone());
    assert_eq!(hex(&encode(&response).unwrap()), "12 05 06 01 04");
    let snippet = Snippet {
        field: "t".to_owned(),
        text: "ab".to_owned(),
        matches: vec![0..1, 1..2],
        element: 3,
        offset: 4,
        is_cut_before: true,
        is_cut_after: false,
    };
    let results = SearchResults {
        hits: vec![HitDetails {
            score: 1.5,
            snippets: vec![snippet],
        }],
        is_truncated: false,
        is_snapshot_lost: true,
        context: SearchContext { pin: 9, statistics },
    };
    let page = Page {
        search: Some(Box::new(results)),
        ..Page::default()
    };
    let expected = "07 00 00 00 00 00 00 00 00 00 01 01 00 00 c0 3f 01 01 74 02 61 62 02 00 01 01 \
                    02 03 04 01 00 00 01 09 05 06 01 04 00";
    assert_eq!(hex(&encode(&Response::Page(page)).unwrap()), expected);
}

#[test]
fn fault_bytes_are_stable() {
    let fault = Fault::from(&bonsaidb_core::Error::InvalidCredentials);
    let text = "the name, the password or the token is wrong";
    let text = hex(text.as_bytes());
    assert_eq!(hex(&encode(&fault).unwrap()), format!("17 2c {text} 01 16"));
}

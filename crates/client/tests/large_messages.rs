//! Tests of large requests and responses between client and server.

use crate::remote::{TestTransport, permissive_configuration, start_listener};
use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb_core::document::{CollectionDocument, Emit};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, SerializedCollection, View, ViewMapResult, ViewSchema,
};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::config::Builder as _;
use bonsaidb_server::{Server, ServerDatabase};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "notes", views = [ByLength])]
struct Note {
    text: String,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Note, key = u32, value = String)]
struct ByLength;

impl CollectionMapReduce for ByLength {
    fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
        let length = u32::try_from(note.contents.text.len()).unwrap();
        note.header.emit_key_and_value(length, note.contents.text)
    }
}

async fn notes(folder: &tempfile::TempDir) -> (Server, ServerDatabase) {
    let configuration = permissive_configuration(folder)
        .with_schema::<Note>()
        .unwrap();
    let server = Server::open(configuration).await.unwrap();
    let notes = server.create_database::<Note>("notes", true).await.unwrap();
    (server, notes)
}

#[tokio::test]
async fn multi_page_results_are_complete() {
    let folder = tempfile::tempdir().unwrap();
    let (server, here) = notes(&folder).await;
    let mut transaction = Transaction::new();
    for number in 0..3_000 {
        // Some are longer than a page.
        let length = if number % 500 == 0 {
            200_000
        } else {
            number % 700
        };
        let text = "n".repeat(length);
        Note { text }.push_in_transaction(&mut transaction).unwrap();
    }
    transaction.apply_async(&here).await.unwrap();
    for transport in [
        TestTransport::Pipe,
        TestTransport::Quic,
        TestTransport::WebSocket,
    ] {
        let client = start_listener(&server, transport).await.build().unwrap();
        let there = client.database::<Note>("notes").await.unwrap();
        let list = Note::all_async(&there)
            .descending()
            .limit(2_900)
            .await
            .unwrap();
        let expected = Note::all_async(&here)
            .descending()
            .limit(2_900)
            .await
            .unwrap();
        assert_eq!(list, expected);
        let headers = Note::all_async(&there).headers().await.unwrap();
        assert_eq!(headers, Note::all_async(&here).headers().await.unwrap());
        let view = there
            .view::<ByLength>()
            .with_key_range(100..)
            .query()
            .await
            .unwrap();
        assert_eq!(
            view,
            here.view::<ByLength>()
                .with_key_range(100..)
                .query()
                .await
                .unwrap()
        );
        let found = there.view::<ByLength>().query_with_docs().await.unwrap();
        let expected = here.view::<ByLength>().query_with_docs().await.unwrap();
        assert_eq!(found.mappings, expected.mappings);
        let ids = found.documents.keys().collect::<Vec<_>>();
        assert_eq!(ids, expected.documents.keys().collect::<Vec<_>>());
    }
}

#[tokio::test]
async fn long_documents_pass_and_too_long_ones_are_refused_with_the_limit() {
    let folder = tempfile::tempdir().unwrap();
    let (server, _here) = notes(&folder).await;
    let client = start_listener(&server, TestTransport::WebSocket)
        .await
        .build()
        .unwrap();
    let there = client.database::<Note>("notes").await.unwrap();
    let text = "long ".repeat(4_000_000);
    let note = Note { text }.push_into_async(&there).await.unwrap();
    let found = Note::get_async(&note.header.id, &there).await.unwrap();
    assert!(found == Some(note));
    let text = "x".repeat(70 << 20);
    let refused = Note { text }.push_into_async(&there).await.unwrap_err();
    let refused = refused.error.to_string();
    assert!(refused.contains("67108864 bytes"), "{refused}");
    // The connection is still usable.
    assert_eq!(Note::all_async(&there).count().await.unwrap(), 1);
}

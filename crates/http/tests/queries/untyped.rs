//! Tests of queries on a collection whose type the server does not know. Their typos used to select all documents.

use bonsaidb_core::connection::{AsyncConnection, AsyncStorageConnection};
use bonsaidb_core::serialization::to_vec;

use super::*;

#[derive(Debug, Collection)]
#[collection(name = "bugs", serialization = None)]
struct Raw;

async fn fixture() -> Fixture {
    let folder = tempfile::tempdir().unwrap();
    let configuration = StorageConfiguration::new(folder.path()).with_schema::<Raw>();
    let storage = AsyncStorage::open(configuration.unwrap()).await.unwrap();
    let db = storage.create_database::<Raw>("work", false).await.unwrap();
    for (status, fee) in [("open", "10"), ("done", "10.0"), ("done", "9")] {
        let contents = to_vec(&json!({"status": status, "fee": fee, "tags": ["ui"]})).unwrap();
        db.collection::<Raw>().push_bytes(contents).await.unwrap();
    }
    Fixture { storage, folder }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_typo_deletes_nothing() {
    let fixture = fixture().await;
    let delete = |query: &str| request(Method::Delete, "bugs", query);
    let many = (0..99)
        .map(|number| format!("fee > -{number} && "))
        .collect::<Vec<_>>()
        .concat();
    for (query, detail) in [
        (
            "where=staus != 1 && $id in [1, 2, 3]; require_index",
            "`staus`",
        ),
        ("where=staus != 1; limit=1; scan_budget=2", "`staus`"),
        ("where=staus.is_missing()", "`staus`"),
        ("where=status != 'opne'", "opne"),
        ("where=!(status in ['done', 'opne'])", "opne"),
        ("where=tags.all(@ != 'iu')", "iu"),
        (&format!("where={many}staus != 1"), "too many"),
    ] {
        fixture.fails(delete(query), 400, detail).await;
    }
    assert_eq!(
        fixture.ok(delete("where=status == 'new'")).await["matched"],
        0
    );
    assert_eq!(
        fixture.ok(delete("where=status != 'open'")).await["matched"],
        2
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn two_spellings_of_one_number_form_no_groups() {
    let fixture = fixture().await;
    fixture.fails(get("group=fee"), 400, "lower(").await;
    assert_eq!(
        fixture
            .ok(get("group=lower(fee)"))
            .await
            .as_array()
            .unwrap()
            .len(),
        3
    );
    let least = fixture.ok(get("reduce=min(fee)")).await;
    assert_eq!(least[0]["value"]["min(fee)"], "9");
}

//! The budgets and permissions of a search, unreadable documents, and the operations that refuse a search.

use bonsaidb_core::Error;
use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::SortMethod;
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::request::query::Projection;
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::internal::typed::modify_in_batches;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use bonsaidb_local::config::Builder;
use serde::{Deserialize, Serialize};

use super::fixture::{Post, create, fails_with, in_memory, post, posts, ranking, select, untyped};

#[test]
fn a_session_keeps_to_its_budget_and_permissions() {
    for shards in [1, 2] {
        let db = create(in_memory().scan_budget(100), shards, 600);
        let session = db
            .with_effective_permissions(Permissions::allow_all())
            .unwrap();
        let search = |text| Post::search(&session, text).scan_budget(10_000);
        let pin = || Request::PinSearch(Box::new(untyped("n*", |_| ())), 1);
        for result in [
            search("n*").count().map(drop),
            search("post").filter(|p| p.votes.eq(99)).first().map(drop),
            session.call(pin()).map(drop),
        ] {
            fails_with(result, "than its scan budget of 100 allows: add words");
        }
        fails_with(search("post").hits(), "reads more index entries");
        assert_eq!(search("post").count().unwrap(), 600);
        assert_eq!(search("post").limit(3).hits().unwrap().len(), 3);
        let nobody = db
            .with_effective_permissions(Permissions::default())
            .unwrap();
        assert!(matches!(
            nobody.call(pin()),
            Err(Error::PermissionDenied(_))
        ));
    }
}

#[test]
fn scores_survive_a_sort_in_a_temporary_file() {
    let db = create(in_memory().memory_bytes(8 << 20), 1, 0);
    for id in 0..400 {
        let title = format!("{id:03}{:4000}", "");
        Post { title, ..post(id) }.insert_into(&id, &db).unwrap();
    }
    let mut expected = ranking(&Post::search(&db, "red").hits().unwrap());
    expected.sort_by_key(|(id, _)| *id);
    let sorted = Post::search(&db, "red").order_by(|p| p.title);
    assert_eq!(sorted.clone().explain().unwrap().sort, SortMethod::External);
    assert_eq!(ranking(&sorted.hits().unwrap()), expected);
}

#[test]
fn an_unreadable_document_fails_a_search_unless_it_is_skipped() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[search(text)]
    struct Note {
        text: String,
    }

    let db = Database::open::<Note>(in_memory()).unwrap();
    Note::push_all(["post"; 5].map(|text| Note { text: text.into() }), &db).unwrap();
    db.collection::<Note>()
        .insert_bytes(&9, b"post".to_vec())
        .unwrap();
    let search = || Note::search(&db, "post");
    assert!(matches!(search().count(), Err(Error::IncompleteView(_))));
    assert!(matches!(search().hits(), Err(Error::IncompleteView(_))));
    assert_eq!(search().skip_unreadable().count().unwrap(), 5);
    assert_eq!(
        search()
            .skip_unreadable()
            .page(4, None)
            .unwrap()
            .items
            .len(),
        4
    );
}

#[test]
fn writes_and_transactions_refuse_a_search() {
    const REFUSAL: &str = "cannot be part of a transaction, an update or a deletion";
    let (db, query) = (posts(1, 5), untyped("absent", |_| ()));
    // A filter that names one id is not planned.
    for query in [
        query.clone(),
        query.and("$id == 1".parse::<Filter>().unwrap()),
    ] {
        let deletion = Modification::new(Target::Query(query.clone()), Mutation::Delete);
        fails_with(deletion.apply(Post::collection_name(), &db), REFUSAL);
        fails_with(modify_in_batches(&db, query, Mutation::Delete), REFUSAL);
    }
    fails_with(db.transact(|tx| Post::search(tx, "post").hits()), REFUSAL);
    fails_with(db.transact(|tx| Post::search(tx, "post").count()), REFUSAL);
    assert_eq!(Post::all(&db).count().unwrap(), 5);
}

#[test]
fn a_collection_without_the_attribute_refuses_a_search() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "posts")]
    struct Plain;

    let db = Database::open::<Plain>(in_memory()).unwrap();
    let result = select(&db, untyped("post", |_| ()), Projection::Headers);
    fails_with(
        result,
        "has no search index: name its text fields in `#[search(..)]`",
    );
}

//! The limits of each end user, and the usage that they are compared with.

use bonsaidb_local::Storage;
use bonsaidb_local::config::StorageConfiguration;
use futures_util::future::join_all;

use super::blog::*;
use super::*;

#[tokio::test]
async fn every_way_to_store_bytes_is_limited() {
    let (site, ada, eve) = Site::blog(
        limits()
            .stored_bytes_max(100_000)
            .document_bytes_max(50_000),
    )
    .await;
    assert_eq!(site.write(&eve, 50_000).await.kind(), "document-too-large");
    for _ in 0..3 {
        site.write(&eve, 30_000).await.expect(201);
    }
    let (before, text) = (site.usage(&eve).await, "b".repeat(40_000));
    for (request, body) in [
        ("POST posts", json!({"text": text})),
        ("PUT posts/1", json!({"text": text})),
        ("PATCH posts?all", json!({"text": text})),
        ("POST drafts", json!({"letters": 40_000})),
        ("PUT posts/1/files/short", json!(text)),
        ("PUT posts/1/files/long", json!(text.repeat(2))),
    ] {
        assert_eq!(
            site.docs(&eve, request, body).await.kind(),
            "quota-exceeded",
            "{request}"
        );
    }
    eventually(async || site.usage(&eve).await == before).await;
    site.write(&ada, 40_000).await.expect(201);

    // A user above a lowered limit can still shorten and delete.
    let site = Site::open_blog(
        site.close().await,
        limits().stored_bytes_max(10).document_bytes_max(10),
    )
    .await;
    assert_eq!(site.usage(&eve).await, before);
    site.docs(&eve, "PATCH posts/1", json!({"text": "short"}))
        .await
        .expect(200);
    site.docs(&eve, "DELETE posts/2", Value::Null)
        .await
        .expect(204);
    site.post(
        "db/site/docs/drafts",
        json!({"user": eve["id"], "letters": 20}),
    )
    .await
    .expect(413);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_writes_fill_exactly_the_room() {
    let (site, _, eve) = Site::blog(limits().documents_max(300)).await;
    join_all((0..8).map(async |_| while site.write(&eve, 1).await.status != 403 {})).await;
    assert_eq!(site.usage(&eve).await[1], 300);
    assert_eq!(
        Post::all_async(&site.database().await)
            .count()
            .await
            .unwrap(),
        299
    );
}

#[tokio::test]
async fn a_user_who_writes_too_fast_can_still_delete() {
    let (site, ada, eve) = Site::blog(limits().writes_per_minute(2)).await;
    site.docs(&eve, "POST posts", json!({"text": "a".repeat(600_000)}))
        .await
        .expect(201);
    let refused = site.write(&eve, 1).await;
    assert!(refused.status == 429 && refused.header("retry-after").parse::<u8>().unwrap() <= 90);
    site.docs(&eve, "DELETE posts/1", Value::Null)
        .await
        .expect(204);
    site.write(&ada, 1).await.expect(201);
}

#[tokio::test]
async fn usage_follows_a_restore_an_expiry_and_its_cascade() {
    let (site, ada, eve) = Site::blog(limits()).await;
    let both = async |site: &Site| [site.usage(&ada).await, site.usage(&eve).await];
    let (empty, backup) = (both(&site).await, tempdir().unwrap());
    site.write(&ada, 9_000).await.expect(201);
    site.docs(&ada, "PUT posts/1/files/a", json!("a".repeat(70_000)))
        .await
        .expect(200);
    site.docs(&eve, "POST likes", json!({"post": 1}))
        .await
        .expect(201);
    let full = both(&site).await;
    assert!(
        full[0][0] > 79_000 && [full[0][1], full[1][1]] == [5, 2],
        "{full:?}"
    );
    site.server.backup(backup.path().to_owned()).await.unwrap();

    let folder = tempdir().unwrap();
    let server = Server::open(blog_configuration(&folder)).await.unwrap();
    server.restore(backup.path().to_owned()).await.unwrap();
    server.close().await.unwrap();
    let site = Site::open_blog(folder, limits()).await;
    assert_eq!(both(&site).await, full);

    // The program's own write keeps the payer.
    let db = site.database().await;
    let mut post = Post::get_async(&1, &db).await.unwrap().unwrap();
    post.contents.until = Some(std::time::SystemTime::now());
    post.update_async(&db).await.unwrap();
    eventually(async || both(&site).await == empty).await;
}

#[tokio::test]
async fn a_validator_cannot_store_too_long_a_key() {
    let (site, _, eve) = Site::blog(limits().document_bytes_max(u64::MAX)).await;
    site.docs(&eve, "POST drafts", json!({"letters": 1_100_000}))
        .await
        .expect(422);
    site.get(&eve, "db/site/views/posts/by-text")
        .await
        .expect(200);
}

#[tokio::test]
async fn ids_stay_exact_in_javascript() {
    let (site, _, eve) = Site::blog(limits()).await;
    for id in [1_i64 << 60, -1 << 60] {
        site.docs(&eve, &format!("PUT posts/{id}"), json!({"text": ""}))
            .await
            .expect(422);
    }
    let (boss, post) = (
        site.operator().await,
        json!({"user": eve["id"], "text": ""}),
    );
    let stored = site
        .send(
            &boss,
            Method::PUT,
            "db/site/docs/posts/1152921504606846976",
            post,
        )
        .await
        .expect(200);
    site.docs(
        &eve,
        "POST likes",
        json!({"post": stored["id"].as_str().unwrap()}),
    )
    .await
    .expect(201);
    assert_eq!(
        site.docs(&eve, "POST likes", json!({})).await.expect(422)["field"],
        "post"
    );
}

#[tokio::test]
async fn a_validator_does_not_move_a_document_to_the_writer_or_block_a_deletion() {
    let (site, ada, eve) = Site::blog(limits()).await;
    site.write(&eve, 50_000).await.expect(201);
    site.docs(&ada, "POST votes", json!({})).await.expect(201);
    assert!(site.usage(&ada).await[0] < 1_000 && site.usage(&eve).await[0] > 50_000);

    let site = Site::open_blog(site.close().await, limits().stored_bytes_max(9_000)).await;
    site.docs(&ada, "POST votes", json!({})).await.expect(403);
    site.docs(&ada, "DELETE votes/1", Value::Null)
        .await
        .expect(204);
}

#[tokio::test]
async fn a_closure_of_a_release_without_rules_keeps_the_payer() {
    use bonsaidb_core::connection::StorageConnection;
    use bonsaidb_core::transaction::Transact;

    #[derive(Debug, Default, Serialize, Deserialize, Collection)]
    #[collection(name = "authors")]
    #[serde(default)]
    struct Author {
        name: String,
    }

    #[derive(bonsaidb_core::schema::Schema)]
    #[schema(name = "blog", collections = [Author])]
    struct WithoutRules;

    let (site, ada, _) = Site::blog(limits()).await;
    let (folder, id) = (site.close().await, ada["id"].as_u64().unwrap());
    let at = StorageConfiguration::new(folder.path()).with_schema::<WithoutRules>();
    let storage = Storage::open(at.unwrap()).unwrap();
    let db = storage.database::<WithoutRules>("site").unwrap();
    let [bytes, _] = db.usage_of(id).unwrap();
    db.transact(|tx| tx.get_mut::<Author>(&id).map(|one| one.name.push('!')))
        .unwrap();
    assert_eq!(db.usage_of(id).unwrap(), [bytes + 1, 1]);
    Author::get(&id, &db).unwrap().unwrap().delete(&db).unwrap();
    assert_eq!(db.usage_of(id).unwrap(), [0, 0]);
}

#[tokio::test]
async fn nobody_pays_for_what_a_salvage_has_lost() {
    let (site, ada, _) = Site::blog(limits()).await;
    site.write(&ada, 10).await.expect(201);
    let before = site.usage(&ada).await;
    let diary = json!({"text": "lost diary"});
    site.docs(&ada, "POST diaries", diary).await.expect(201);
    let folder = site.close().await;
    let file = folder.path().join("site/data.btree");
    let mut bytes = std::fs::read(&file).unwrap();
    while let Some(at) = bytes.windows(10).position(|text| text == b"lost diary") {
        bytes[at] = b'L';
    }
    std::fs::write(file, bytes).unwrap();
    let at = StorageConfiguration::new(folder.path()).with_schema::<Blog>();
    bonsaidb_maintenance::recover_database(at.unwrap(), "site").unwrap();
    let site = Site::open_blog(folder, limits()).await;
    assert_eq!(site.usage(&ada).await, before);
}

//! Tests of the access, lifetime and limits of attachments.

use super::*;

const ENTRIES: &str = "issues-attachments";
const CHUNKS: &str = "issues-attachment-chunks";
const FILE: &str = "docs/issues/1/files/a";

#[tokio::test(flavor = "multi_thread")]
async fn an_attachment_has_the_access_of_its_document() {
    let world = World::open(tempfile::tempdir().unwrap(), &["Database"]).await;
    let before = world.expect(200, "ada", "GET issues/1").await;
    let stored = world
        .expect(200, "ada", "PUT issues/1/files/a text")
        .await
        .json();
    assert_eq!(
        world.expect(200, "cy", "GET issues/1/files").await.json(),
        json!([stored])
    );
    assert_eq!(
        world
            .expect(200, "ada", "GET issues/1")
            .await
            .header("etag"),
        before.header("etag")
    );
    for (user, read, change) in [("cy", 200, 403), ("bob", 404, 404), ("nobody", 401, 401)] {
        world.expect(read, user, "GET issues/1/files").await;
        world.expect(read, user, "GET issues/1/files/a").await;
        world
            .expect(change, user, "PUT issues/1/files/a other")
            .await;
        world.expect(change, user, "DELETE issues/1/files/a").await;
    }
    for collection in [ENTRIES, CHUNKS] {
        world.expect(403, "bob", &format!("GET {collection}")).await;
    }
    assert_eq!(
        world.expect(404, "ada", "GET teams/1/files").await.kind(),
        "no-files"
    );
    assert_eq!(
        world.expect(200, "cy", "GET issues/1/files/a").await.body,
        b"text"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn attachments_go_with_their_document_and_are_not_inherited() {
    for (status, removal) in [
        (204, "DELETE issues/1/files/a"),
        (204, "DELETE issues/1"),
        (204, "DELETE teams/1"),
        (200, r#"PATCH issues/1 {"until":"2001-01-01T00:00:00Z"}"#),
    ] {
        let world = World::new().await;
        world
            .expect(
                200,
                "ada",
                &format!("PUT issues/1/files/a {}", contents(200_000)),
            )
            .await;
        world.await_count(CHUNKS, 4).await;
        world.expect(status, "ada", removal).await;
        world
            .put("issues/1", json!({"team": 2, "title": "heir"}))
            .await;
        assert_eq!(
            world.expect(200, "bob", "GET issues/1/files").await.json(),
            json!([]),
            "{removal}"
        );
        world.await_count(CHUNKS, 0).await;
        assert_eq!(
            world.expect(200, "root", "GET /api/problems").await.json(),
            json!([])
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_fails_if_it_loses_its_permission_document_or_name() {
    for (status, chunks, changes) in [
        (200, 16, &[][..]),
        (404, 0, &["DELETE members/1"]),
        (403, 0, &[r#"PATCH members/1 {"role":"Guest"}"#]),
        (401, 0, &["DELETE /api/users/ada"]),
        (
            410,
            0,
            &["DELETE issues/1", r#"PUT issues/1 {"team":1,"title":""}"#],
        ),
        (410, 1, &["PUT issues/1/files/a faster"]),
    ] {
        let world = World::new().await;
        let upload = world.begin_upload("ada", FILE, 1 << 20).await;
        world.await_count(CHUNKS, 16).await;
        for change in changes {
            assert!(world.request("root", change).send().await.status < 300);
        }
        assert_eq!(finish(upload).await, status, "{changes:?}");
        world.await_count(CHUNKS, chunks).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_ends_with_the_membership() {
    let world = World::new().await;
    world
        .expect(
            200,
            "ada",
            &format!("PUT issues/1/files/a {}", contents(3 << 20)),
        )
        .await;
    let download = world
        .request("cy", "GET issues/1/files/a")
        .send_streaming()
        .await;
    world.expect(204, "ada", "DELETE members/3").await;
    assert!(download.into_body().collect().await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_limits_hold_without_an_announced_size_and_for_concurrent_uploads() {
    let world = World::new().await;
    assert_eq!(
        finish(world.begin_upload("ada", FILE, (20 << 20) + 1).await).await,
        413
    );
    world.await_count(CHUNKS, 0).await;
    assert_eq!(
        finish(world.begin_upload("ada", FILE, 20 << 20).await).await,
        200
    );
    for name in ["..", "a%2Fb", "a%0Ab", &"n".repeat(256)] {
        world
            .expect(400, "ada", &format!("PUT issues/1/files/{name} x"))
            .await;
    }
    let uploads = (0..8).map(|name| {
        world
            .request("ada", &format!("PUT issues/1/files/{name} x"))
            .send()
    });
    let responses = futures_util::future::join_all(uploads).await;
    assert_eq!(
        responses
            .iter()
            .filter(|response| response.status == 200)
            .count(),
        2
    );
    world
        .expect(200, "ada", "PUT issues/1/files/a replaced")
        .await;
    world.await_count(CHUNKS, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn attachments_survive_an_export() {
    let (world, copy) = (World::new().await, World::new().await);
    world
        .expect(
            200,
            "ada",
            &format!("PUT issues/1/files/a {}", contents(70_000)),
        )
        .await;
    for collection in [ENTRIES, CHUNKS] {
        let dump = world
            .expect(
                200,
                "root",
                &format!("GET /api/db/t/export?collections={collection}"),
            )
            .await
            .body;
        let lines: Vec<_> = str::from_utf8(&dump).unwrap().lines().collect();
        let import = copy.request(
            "root",
            &format!("POST {collection} {}", lines[1..lines.len() - 1].join("\n")),
        );
        let imported = import
            .with("content-type", "application/x-ndjson")
            .send()
            .await;
        assert_eq!(imported.status, 200, "{}", imported.json());
    }
    assert!(
        copy.expect(200, "ada", "GET issues/1/files/a").await.body == contents(70_000).as_bytes()
    );
}

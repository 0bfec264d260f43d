//! Tests of the transfer of attachments and plain files, and of the listing of plain files.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn downloads_obey_ranges_and_validators() {
    let (world, text) = (World::new().await, contents(1_200_000));
    for path in ["issues/1/files/a", "/api/db/t/files/a/b"] {
        assert_eq!(
            world
                .expect(200, "root", &format!("PUT {path} {text}"))
                .await
                .json()["size"],
            text.len()
        );
        let get = |name, value: &str| {
            world
                .request("root", &format!("GET {path}"))
                .with(name, value)
        };
        let head = world.expect(200, "root", &format!("HEAD {path}")).await;
        assert_eq!(
            (head.header("content-length"), head.body.len()),
            ("1200000", 0)
        );
        let (etag, end) = (head.header("etag"), text.len());
        for (header, range) in [
            ("0-0", 0..1),
            ("65535-400000", 65_535..400_001),
            ("-7", end - 7..end),
            ("70000-", 70_000..end),
            ("9-18446744073709551615", 9..end),
        ] {
            let part = get("range", &format!("bytes={header}"))
                .with("if-range", etag)
                .send()
                .await;
            assert_eq!(
                (part.status, part.header("content-range")),
                (
                    206,
                    &*format!("bytes {}-{}/{end}", range.start, range.end - 1)
                )
            );
            assert!(part.body == text[range].as_bytes(), "{path} {header}");
        }
        assert_eq!(get("range", "bytes=1200000-").send().await.status, 416);
        assert!(get("range", "bytes=0-1,5-6").send().await.body == text.as_bytes());
        assert_eq!(get("if-none-match", etag).send().await.status, 304);
        world
            .expect(200, "root", &format!("PUT {path} {}", "x".repeat(end)))
            .await;
        assert_eq!(get("if-none-match", etag).send().await.status, 200);
        assert_eq!(
            get("range", "bytes=0-0")
                .with("if-range", etag)
                .send()
                .await
                .status,
            200
        );
        world.expect(200, "root", &format!("PUT {path}")).await;
        assert_eq!(
            world.expect(200, "root", &format!("GET {path}")).await.body,
            b""
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_types_without_scripts_are_displayed() {
    let world = World::new().await;
    let download = ("application/octet-stream", "attachment");
    for (claimed, (served, disposition)) in [
        ("text/html", download),
        ("image/svg+xml", download),
        ("text/javascript", download),
        ("image/png, text/html", download),
        ("IMAGE/PNG;a=b, text/html", ("image/png", "inline")),
    ] {
        world
            .request("ada", "PUT issues/1/files/%22%C3%A4.png <script>")
            .with("content-type", claimed)
            .send()
            .await;
        let file = world
            .expect(200, "ada", "GET issues/1/files/%22%C3%A4.png")
            .await;
        assert_eq!(
            [
                "content-type",
                "content-disposition",
                "x-content-type-options",
                "content-security-policy"
            ]
            .map(|name| file.header(name)),
            [
                served,
                &format!("{disposition}; filename*=UTF-8''%22%C3%A4.png"),
                "nosniff",
                "sandbox; default-src 'none'"
            ]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_is_stored_while_it_arrives_and_leaves_nothing_if_it_is_aborted() {
    let world = World::new().await;
    for (folder, chunks, extent) in [
        ("docs/issues/1/files", "issues-attachment-chunks", 0),
        ("files", "bonsaidb.blocks", 1),
    ] {
        world
            .expect(200, "root", &format!("PUT /api/db/t/{folder}/a replaced"))
            .await;
        world
            .expect(200, "root", &format!("PUT /api/db/t/{folder}/a old"))
            .await;
        let list = format!("GET /api/db/t/{folder}");
        let before = world.expect(200, "root", &list).await.json();
        let upload = world
            .begin_upload("root", &format!("{folder}/a"), 2 << 20)
            .await;
        world.await_count(chunks, 33 + 2 * extent).await;
        assert_eq!(world.expect(200, "root", &list).await.json(), before);
        drop(upload);
        world.await_count(chunks, 1 + extent).await;
        assert_eq!(
            world.expect(200, "root", &format!("{list}/a")).await.body,
            b"old"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_files_are_listed_in_pages_and_need_permissions() {
    let world = World::new().await;
    for path in ["a/2", "%2Fa%2F1", "a/b/3", "c"] {
        world
            .expect(200, "root", &format!("PUT /api/db/t/files/{path} x"))
            .await;
    }
    for line in [
        "GET /api/db/t/files",
        "GET /api/db/t/files/c",
        "PUT /api/db/t/files/c y",
        "DELETE /api/db/t/files/c",
    ] {
        world.expect(403, "ada", line).await;
    }
    let first = world
        .expect(200, "root", "GET /api/db/t/files?prefix=/a/&limit=2")
        .await
        .json();
    assert_eq!(
        [&first["items"][0]["name"], &first["items"][1]["name"]],
        ["/a/1", "/a/2"]
    );
    let token = first["after"].as_str().unwrap();
    let next = format!("GET /api/db/t/files?prefix=/a/&limit=1&after={token}");
    let other_prefix = format!("GET /api/db/t/files?prefix=/b/&after={token}");
    world.expect(400, "root", &other_prefix).await;
    let last = world.expect(200, "root", &next).await.json();
    assert_eq!(
        (last["items"][0]["name"].as_str(), last.get("after")),
        (Some("/a/b/3"), None)
    );
    world.expect(204, "root", "DELETE /api/db/t/files/c").await;
    world.expect(404, "root", "GET /api/db/t/files/c").await;
    world
        .expect(400, "root", "PUT /api/db/t/files/.uploads/a x")
        .await;
}

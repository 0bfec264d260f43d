//! Forms with files, allowed types, thumbnails and caching.

use image::codecs::jpeg::JpegEncoder;
use image::{ExtendedColorType, ImageEncoder};

use super::blog::limits;
use super::*;

/// Returns a photo of 600 by 300 pixels, from a camera that was held upright.
fn photo() -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut encoder = JpegEncoder::new(&mut bytes);
    let orientation = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";
    encoder.set_exif_metadata(orientation.into()).unwrap();
    let pixels: Vec<_> = (0..=u8::MAX).cycle().take(600 * 300).collect();
    encoder
        .write_image(&pixels, 600, 300, ExtendedColorType::L8)
        .unwrap();
    bytes
}

impl Site {
    async fn form(
        &self,
        login: &Value,
        collection: &str,
        doc: &Value,
        files: &[(&str, &[u8])],
    ) -> TestResponse {
        let head = |name: &str| {
            format!("\r\n--cut\r\nContent-Disposition: form-data; name={name}\r\n\r\n")
        };
        let mut body = format!("{}{doc}", head("doc")).into_bytes();
        for (name, bytes) in files {
            body.extend(
                [
                    head(&format!("file; filename=\"{name}\"")).as_bytes(),
                    bytes,
                ]
                .concat(),
            );
        }
        body.extend(b"\r\n--cut--\r\n");
        let http = self.server.http();
        let request = TestRequest {
            body,
            ..request_to(
                &http,
                &Method::POST,
                &format!("/api/db/site/docs/{collection}"),
            )
        };
        request
            .bearer(login["token"].as_str().unwrap())
            .with("content-type", "multipart/form-data; boundary=cut")
            .send()
            .await
    }
}

#[tokio::test]
async fn a_form_stores_all_or_nothing_and_its_user_pays() {
    let (site, ada, eve) =
        Site::blog(limits().document_bytes_max(1_000).stored_bytes_max(250_000)).await;
    site.write(&ada, 1).await.expect(201);
    let (like, before) = (
        json!({"user": ada["id"], "post": 1}),
        site.usage(&ada).await,
    );
    let [small, large, huge] = [100_000, 200_000, 200_001].map(|length| {
        let mut bytes = photo();
        bytes.resize(length, 7);
        bytes
    });
    let (a, b) = (("a.jpg", &*small), ("b.jpg", &*small));
    for (login, files, status) in [
        (&eve, &[a][..], 403),
        (&ada, &[a, ("b.jpg", b"<html>")], 422),
        (&ada, &[("a.txt", &small)], 422),
        (&ada, &[a, a], 400),
        (&ada, &[a, b, ("c.jpg", &small)], 422),
        (&ada, &[("a.jpg", &huge)], 413),
        (&ada, &[a, ("b.jpg", &large)], 403),
    ] {
        site.form(login, "likes", &like, files).await.expect(status);
        assert_eq!(site.usage(&ada).await, before);
    }
    let added = site.form(&ada, "likes", &like, &[a, b]).await.expect(201);
    let path = format!("db/site/docs/likes/{}/files/b.jpg", added["id"]);
    assert!(site.usage(&ada).await[0] > 200_000);
    site.send(&ada, Method::PUT, &path, json!("no photo"))
        .await
        .expect(422);
    assert!(site.get(&eve, &path).await.body == small);
}

#[tokio::test]
async fn thumbnails_are_upright_and_as_private_as_their_documents() {
    let (site, ada, eve) = Site::blog(limits()).await;
    let doc = json!({"user": ada["id"], "text": ""});
    for (name, caching, for_others) in [
        ("posts", "public, max-age=86400", 200),
        ("diaries", "private, no-cache", 404),
    ] {
        let added = site
            .form(&ada, name, &doc, &[("a.jpg", &photo()), ("b.jpg", b"")])
            .await
            .expect(201);
        let path = format!("db/site/docs/{name}/{}", added["id"]);
        let target = format!("{path}/files/a.jpg?thumbnail=100&v=2");
        let made = site.get(&ada, &target).await;
        let image = image::load_from_memory(&made.body).unwrap();
        assert_eq!(
            (image.width(), image.height(), made.header("cache-control")),
            (64, 128, caching)
        );
        assert!(site.get(&ada, &target).await.body == made.body);
        site.get(&eve, &target).await.expect(for_others);
        site.get(&ada, &format!("{path}/files/b.jpg?thumbnail=1"))
            .await
            .expect(422);
    }
    let boss = site.operator().await;
    let chunks = async || {
        site.get(&boss, "db/site/docs/posts-attachment-chunks?count")
            .await
            .expect(200)
    };
    assert_eq!(chunks().await, photo().len().div_ceil(64 << 10) + 2);
    site.docs(&ada, "DELETE posts?all", Value::Null)
        .await
        .expect(200);
    eventually(async || chunks().await == 0).await;
}

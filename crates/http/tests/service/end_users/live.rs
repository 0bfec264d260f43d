//! Live lists on one WebSocket, their differences, and HTTP/2.

use std::sync::atomic::Ordering::SeqCst;

use futures_util::{SinkExt, StreamExt};
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use tokio::io::DuplexStream;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::{WebSocketStream, client_async};

use super::blog::*;
use super::*;

struct Socket(WebSocketStream<DuplexStream>);

impl Socket {
    async fn open(site: &Site, header: &'static str, value: &str) -> Option<Self> {
        let mut request = "ws://localhost/api/live".into_client_request().unwrap();
        request.headers_mut().insert(header, value.parse().unwrap());
        let connection = request_to(&site.server.http(), &Method::GET, "/").connect();
        Some(Self(client_async(request, connection).await.ok()?.0))
    }

    async fn of(site: &Site, login: &Value) -> Self {
        Self::open(
            site,
            "authorization",
            &format!("Bearer {}", login["token"].as_str().unwrap()),
        )
        .await
        .unwrap()
    }

    /// Opens a stream, and returns its first event.
    async fn listen(&mut self, id: u8, path: &str) -> String {
        self.0
            .send(
                json!({"id": id, "target": format!("/db/site/docs/{path}")})
                    .to_string()
                    .into(),
            )
            .await
            .unwrap();
        self.next(id).await.unwrap()
    }

    async fn next(&mut self, id: u8) -> Option<String> {
        let event = async {
            loop {
                if let [0, 0, 0, of, event @ ..] = &self.0.next().await?.ok()?.into_data()[..]
                    && event.len() > 3
                {
                    assert_eq!(*of, id);
                    return String::from_utf8(event.into()).ok();
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(60), event)
            .await
            .unwrap()
    }
}

#[tokio::test]
async fn one_socket_has_many_lists_and_sends_their_differences() {
    let (site, ada, eve) = Site::blog(limits()).await;
    for _ in 0..20 {
        site.write(&ada, 1_000).await.expect(201);
    }
    assert!(
        Socket::open(&site, "origin", "https://example.net")
            .await
            .is_none()
    );
    let mut socket = Socket::of(&site, &eve).await;
    assert!(socket.listen(1, "posts?desc&limit=20").await.len() > 20_000);
    socket.listen(2, "likes?count").await;
    assert!(
        socket
            .listen(3, "drafts")
            .await
            .contains("permission-denied")
    );

    site.write(&ada, 1_000).await.expect(201);
    let patch = socket.next(1).await.unwrap();
    assert!(
        patch.len() < 2_000 && patch.contains("event: patch") && patch.contains("},[0,19]]"),
        "{patch}"
    );
    site.docs(&ada, "POST likes", json!({"post": 1}))
        .await
        .expect(201);
    assert!(socket.next(2).await.unwrap().contains("data: 1"));

    site.send(&eve, Method::DELETE, "login", Value::Null)
        .await
        .expect(204);
    site.write(&ada, 1).await.expect(201);
    assert_eq!(socket.next(1).await, None);
}

#[tokio::test]
async fn included_documents_stay_current_as_a_list_grows() {
    let (site, ada, eve) = Site::blog(limits()).await;
    let mut socket = Socket::of(&site, &ada).await;
    socket
        .listen(1, "posts?include=user,referrers(likes,post)")
        .await;
    for (post, user) in [(1, &ada), (2, &eve)] {
        for (request, body, expected) in [
            ("POST posts".to_owned(), json!({"text": "Soup"}), "Soup"),
            (
                format!("PATCH authors/{}", user["id"]),
                json!({"name": "Chef"}),
                "Chef",
            ),
            (
                "POST likes".to_owned(),
                json!({"post": post}),
                r#""after":null"#,
            ),
        ] {
            assert!(site.docs(user, &request, body).await.status < 300);
            assert!(socket.next(1).await.unwrap().contains(expected));
        }
    }
}

#[tokio::test]
async fn one_connection_of_http2_has_many_streams_and_compresses() {
    let (site, ada, _) = Site::blog(limits()).await;
    site.write(&ada, 9_000).await.expect(201);
    let stream = TokioIo::new(request_to(&site.server.http(), &Method::GET, "/").connect());
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(hyper_util::rt::TokioExecutor::new(), stream)
            .await
            .unwrap();
    tokio::spawn(connection);
    let mut open = Vec::new();
    for kind in ["text/event-stream"; 30]
        .into_iter()
        .chain(["application/json"])
    {
        let request = Request::get("http://localhost/api/db/site/docs/posts")
            .header("accept", kind)
            .header("accept-encoding", "gzip");
        let response = sender
            .send_request(request.body(Full::<Bytes>::default()).unwrap())
            .await
            .unwrap();
        assert_eq!(response.headers()["content-type"], kind);
        assert_eq!(
            response.headers().contains_key("content-encoding"),
            kind == "application/json"
        );
        open.push(response);
    }
    assert!(
        open.pop()
            .unwrap()
            .collect()
            .await
            .unwrap()
            .to_bytes()
            .len()
            < 500
    );
}

#[tokio::test]
async fn a_list_does_not_run_again_for_documents_that_it_does_not_include() {
    let (site, ada, eve) = Site::blog(limits()).await;
    site.docs(&ada, "POST diaries", json!({"text": "counted"}))
        .await
        .expect(201);
    let (mut socket, profile) = (
        Socket::of(&site, &ada).await,
        format!("authors/{}", eve["id"]),
    );
    let before = DIARY_READS.load(SeqCst);
    socket.listen(1, "diaries?include=user").await;
    let one_run = DIARY_READS.load(SeqCst) - before;
    socket.listen(2, &profile).await;
    for edit in 0..20 {
        site.docs(
            &eve,
            &format!("PATCH {profile}"),
            json!({"name": edit.to_string()}),
        )
        .await
        .expect(200);
        socket.next(2).await.unwrap();
    }
    assert!(DIARY_READS.load(SeqCst) - before < 4 * one_run);
}

//! Fixtures for the streaming tests: a shop database and a reader of server-sent events.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::schema::{Collection, Schema};
use bonsaidb_http::internal::gateway::{
    Access, Body, BodyStream, EVENT_STREAM, Live, Method, Request, Response, respond,
};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::timeout;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
#[index(status, reduce = sum(total))]
#[search(status)]
struct Order {
    status: String,
    total: u32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "carts")]
struct Cart {
    items: u32,
}

#[derive(Debug, Schema)]
#[schema(name = "shop", collections = [Order, Cart])]
struct Shop;

pub const ORDERS: &str = "/db/shop/docs/orders";
pub const CARTS: &str = "/db/shop/docs/carts";
/// Far longer than anything here takes.
pub const TIMEOUT: Duration = Duration::from_secs(60);

pub struct Fixture {
    pub storage: AsyncStorage,
    pub live: Live,
    _folder: TempDir,
}

/// The event stream of a client.
pub struct Stream {
    parts: Box<dyn BodyStream>,
    ready: VecDeque<Event>,
}

#[derive(Debug, Default, PartialEq)]
pub struct Event {
    pub id: String,
    pub name: String,
    pub data: Value,
}

impl Event {
    fn read(text: &str) -> Self {
        let mut event = Self::default();
        for line in text.lines() {
            match line.split_once(": ") {
                Some(("id", id)) => id.clone_into(&mut event.id),
                Some(("event", name)) => name.clone_into(&mut event.name),
                Some(("data", data)) => event.data = serde_json::from_str(data).unwrap(),
                _ => panic!("`{line}` is no line of an event"),
            }
        }
        event
    }
}

impl Stream {
    /// Returns the next event, or nothing after the last one.
    pub async fn next(&mut self) -> Option<Event> {
        while self.ready.is_empty() {
            let part = timeout(TIMEOUT, self.parts.next()).await;
            let part = String::from_utf8(part.expect("there is an event").unwrap()?).unwrap();
            assert!(part.ends_with("\n\n"), "events are whole");
            let events = part.split_terminator("\n\n").map(Event::read);
            self.ready.extend(events);
        }
        self.ready.pop_front()
    }

    pub async fn data(&mut self) -> Value {
        let event = self.next().await.expect("it goes on");
        assert_eq!(event.name, "", "{event:?}");
        event.data
    }

    /// Whether no event is pending.
    pub async fn is_quiet(&mut self) -> bool {
        let mut next = pin!(self.parts.next());
        let poll = std::future::poll_fn(|context| Poll::Ready(next.as_mut().poll(context)));
        poll.await.is_pending()
    }
}

pub fn request(method: Method, target: &str) -> Request {
    let mut request = Request::new(method, []);
    target.clone_into(&mut request.target);
    request
}

/// Builds a request for an event stream.
pub fn stream(target: &str) -> Request {
    request(Method::Get, target).with_header("Accept", EVENT_STREAM)
}

impl Fixture {
    pub async fn new() -> Self {
        Self::with_retention(1_000_000).await
    }

    /// Creates a shop whose transaction log retains this many transactions.
    pub async fn with_retention(transactions: u64) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let configuration =
            StorageConfiguration::new(folder.path()).transactions_kept(transactions);
        let configuration = configuration.with_schema::<Shop>().unwrap();
        let storage = AsyncStorage::open(configuration).await.unwrap();
        let fixture = Self::over(storage, folder);
        fixture.create().await;
        fixture
    }

    pub fn over(storage: AsyncStorage, folder: TempDir) -> Self {
        Self {
            live: Live::new(
                storage.clone(),
                |storage, request| {
                    let access = Access {
                        hidden: &["hidden"],
                        ..Access::default()
                    };
                    Box::pin(async move { respond(&storage, access, request).await })
                },
                |_, task| drop(tokio::spawn(task)),
            ),
            storage,
            _folder: folder,
        }
    }

    pub async fn create(&self) {
        let created = self.storage.create_database::<Shop>("shop", false);
        created.await.unwrap();
    }

    pub async fn send_as(&self, storage: &AsyncStorage, request: Request) -> Response {
        let access = Access {
            live: Some(&self.live),
            ..Access::default()
        };
        respond(storage, access, request).await
    }

    pub async fn stream_as(&self, storage: &AsyncStorage, request: Request) -> Stream {
        let response = self.send_as(storage, request).await;
        match response.body {
            Body::Stream(parts) => Stream {
                parts,
                ready: VecDeque::new(),
            },
            Body::Whole(body) => panic!("{}", String::from_utf8_lossy(&body)),
        }
    }

    pub async fn stream(&self, target: &str) -> Stream {
        self.stream_as(&self.storage, stream(target)).await
    }

    pub async fn write(&self, method: Method, target: &str, body: &Value) {
        let request = request(method, target).with_body(body.to_string());
        let response = self.send_as(&self.storage, request).await;
        assert!(response.status < 300, "{response:?}");
    }

    pub async fn add_order(&self, total: u32) {
        let order = json!({"status": "open", "total": total});
        self.write(Method::Post, ORDERS, &order).await;
    }
}

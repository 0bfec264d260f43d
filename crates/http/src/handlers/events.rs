//! Routes for pub/sub and the change feed, as server-sent events or NDJSON.
//!
//! A reconnecting client names its last transaction, and gets each later one exactly once, or 410 if they were trimmed.

use std::future::{Future, pending, ready};
use std::pin::Pin;
use std::time::Duration;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::circulate::Message;
use bonsaidb_core::connection::{AsyncConnection, HasSession};
use bonsaidb_core::internal::request::AsyncService;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, TransactionAction, database_resource_name,
};
use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb_core::transaction::Executed;
use bonsaidb_local::{AsyncDatabase, DatabaseNonBlocking, Subscriber};
use bonsaidb_maintenance::inspect::Contents;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{BodyStream, Problem, Query, Request, RequestContext, Response, Result};
use crate::lookup::{Collection, short_name};
use crate::server_sent::{COMMENT, HEARTBEAT_INTERVAL, event};

/// The route that produces its own events, instead of a live query.
pub const PATH: &str = "/db/{database}/events";

/// Publishes the body to the topic in the path.
pub async fn publish(context: RequestContext<'_>, _: &mut Query) -> Result<Response> {
    let message = Json::parse(&context.request.body)?;
    let topic = context.param(1).to_owned();
    context.database().await?.publish(&topic, &message).await?;
    Ok(Response::no_content())
}

/// Streams the messages of `topics` and the changes of the collections in `changes`. Both may be repeated. Changes
/// start after the transaction `after`, by default the latest.
pub async fn follow(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let database = context.database().await?;
    let topics = query.take_all("topics");
    let collections = query.take_all("changes").into_iter();
    let collections = collections.map(|name| Collection::find(&database, &name));
    let collections = collections.collect::<Result<Vec<_>, _>>()?;
    if topics.is_empty() && collections.is_empty() {
        let detail = "specify what to subscribe to: `topics=..` or `changes=..`, with a collection";
        return Err(Problem::invalid(detail));
    }
    let subscriber = database.create_subscriber().await?;
    for topic in &topics {
        AsyncSubscriber::subscribe_to(&subscriber, topic).await?;
    }
    let after = query.take_number("after")?;
    if after.is_some() && collections.is_empty() {
        return Err(Problem::invalid(
            "`after` applies only to `changes`: pub/sub messages are not stored",
        ));
    }
    let after = last_event_id(context.request)?.or(after);
    let changes = CollectionFeed::begin(database, collections, after).await?;
    let is_sse = context.request.accepts_events();
    let stream = EventStream {
        subscriber,
        topics,
        changes,
        lost: 0,
        is_sse,
        is_new: true,
        is_finished: false,
    };
    Ok(if is_sse {
        Response::event_stream(stream)
    } else {
        Response::ndjson(stream)
    })
}

/// Returns the `Last-Event-ID` of a reconnecting client. It overrides `after`, since the URL is unchanged.
fn last_event_id(request: &Request) -> Result<Option<u64>> {
    let id = request.header("last-event-id");
    let id = id.filter(|id| !id.is_empty()).map(str::parse);
    let invalid = |_| Problem::invalid("`Last-Event-ID` must be a transaction id");
    id.transpose().map_err(invalid)
}

type PendingRead = Pin<Box<dyn Future<Output = Result<Change, Error>> + Send>>;

/// The changes of some collections.
struct CollectionFeed {
    database: AsyncDatabase,
    collections: Vec<Collection>,
    /// The last transaction that was read.
    last: u64,
    /// The pending read of later transactions. Messages do not cancel it.
    pending_read: PendingRead,
}

impl CollectionFeed {
    async fn begin(
        database: AsyncDatabase,
        collections: Vec<Collection>,
        after: Option<u64>,
    ) -> Result<Self> {
        let mut changes = Self {
            database,
            collections,
            last: after.unwrap_or_default(),
            pending_read: Box::pin(pending()),
        };
        if changes.collections.is_empty() {
            return Ok(changes);
        }
        if after.is_none() {
            let last = changes.database.last_transaction_id().await?;
            changes.last = last.unwrap_or_default();
        }
        // Read now, so that an error can still set the status.
        let first = changes.read_next(Duration::ZERO).await?;
        changes.check(&first)?;
        changes.pending_read = Box::pin(ready(Ok(first)));
        Ok(changes)
    }

    fn read_next(&self, wait: Duration) -> PendingRead {
        let database = self.database.clone();
        let only = match self.collections.as_slice() {
            [only] => Some(only.name.clone()),
            _ => None,
        };
        let request = ChangeRequest::transactions(self.last, only).waiting(wait);
        Box::pin(async move { database.call(request.into()).await?.try_into() })
    }

    /// Fails if transactions are missing before these.
    fn check(&self, after: &Change) -> Result<()> {
        let Err(error) = after.check(self.last) else {
            return Ok(());
        };
        let detail =
            format!("{error}. Read the documents again, and follow what changes from now on");
        Err(Problem::new(410, "changes-trimmed", detail))
    }

    /// Advances past these transactions, and returns their changes.
    fn take(&mut self, after: Result<Change, Error>) -> Result<Vec<Item>> {
        let after = after?;
        self.check(&after)?;
        self.last = after.position;
        self.pending_read = self.read_next(Duration::MAX);
        let executed = after.executed.iter();
        Ok(executed.filter_map(|one| self.item(one)).collect())
    }

    fn item(&self, executed: &Executed) -> Option<Item> {
        let changes = executed.changes.documents()?.iter();
        let changes = changes.filter_map(|(name, changed)| {
            let collection = self.collections.iter().find(|one| one.name == *name)?;
            let mut change = json!({
                "collection": short_name(name),
                "id": collection.id_json(&changed.id),
            });
            if changed.deleted {
                change["deleted"] = json!(true);
            }
            Some(change)
        });
        let changes = changes.collect::<Vec<_>>();
        let value = json!({ "transaction": executed.id, "changes": changes });
        (!changes.is_empty()).then_some((Some(executed.id), value))
    }
}

/// An event, with its transaction id unless it is a message.
type Item = (Option<u64>, Value);

/// The event stream of one client.
struct EventStream {
    subscriber: Subscriber,
    topics: Vec<String>,
    changes: CollectionFeed,
    /// The number of lost messages that were reported to the client.
    lost: u64,
    /// Whether the format is server-sent events rather than NDJSON.
    is_sse: bool,
    is_new: bool,
    is_finished: bool,
}

#[async_trait]
impl BodyStream for EventStream {
    fn is_endless(&self) -> bool {
        true
    }

    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        if self.is_sse && std::mem::take(&mut self.is_new) {
            return Ok(Some(self.position_event()));
        }
        while !self.is_finished {
            let receiver = AsyncSubscriber::receiver(&self.subscriber);
            let items = tokio::select! {
                message = receiver.receive_async() => match message {
                    Ok(message) => self.message(&message),
                    Err(_) => return Ok(None),
                },
                after = &mut self.changes.pending_read => match self.changes.take(after) {
                    Ok(items) => items,
                    Err(problem) => return self.end(&problem).map(Some),
                },
                // A heartbeat, since proxies close idle connections. NDJSON readers skip empty lines.
                () = sleep(HEARTBEAT_INTERVAL) => return match self.check_permissions().await {
                    Ok(()) =>
                        Ok(Some(if self.is_sse { self.position_event() } else { b"\n".to_vec() })),
                    Err(error) => self.end(&error.into()).map(Some),
                },
            };
            if !items.is_empty() {
                return Ok(Some(self.write(&items)));
            }
        }
        Ok(None)
    }
}

impl EventStream {
    /// Checks the permissions of an idle feed. A busy one is checked with each item.
    async fn check_permissions(&mut self) -> Result<(), Error> {
        for topic in &self.topics {
            AsyncSubscriber::subscribe_to(&self.subscriber, topic).await?;
        }
        if !self.changes.collections.is_empty() {
            let database = &self.changes.database;
            let action = DatabaseAction::Transaction(TransactionAction::ListExecuted);
            database.check_permission(
                database_resource_name(database.name()),
                &BonsaiAction::Database(action),
            )?;
        }
        Ok(())
    }

    /// Returns an event with only the position, from which the client can resume before any change has come.
    fn position_event(&self) -> Vec<u8> {
        if self.changes.collections.is_empty() {
            return COMMENT.to_vec();
        }
        format!("id: {}\n\n", self.changes.last).into_bytes()
    }

    fn message(&mut self, message: &Message) -> Vec<Item> {
        let lost = AsyncSubscriber::receiver(&self.subscriber).lost();
        let mut items = Vec::new();
        if lost > self.lost {
            items.push((None, json!({ "lost": lost - self.lost })));
            self.lost = lost;
        }
        let value = json!({
            "topic": Contents::read(&message.topic).json(),
            "message": Contents::read(&message.payload).json(),
        });
        items.push((None, value));
        items
    }

    fn write(&self, items: &[Item]) -> Vec<u8> {
        let mut chunk = Vec::new();
        for (id, value) in items {
            let value = value.to_string().into_bytes();
            if self.is_sse {
                let id = id.map(|id| id.to_string());
                chunk.extend(event(id.as_deref(), None, &value));
            } else {
                chunk.extend(value);
                chunk.push(b'\n');
            }
        }
        chunk
    }

    /// Ends the stream with an error.
    fn end(&mut self, problem: &Problem) -> Result<Vec<u8>, Error> {
        self.is_finished = true;
        if !self.is_sse {
            return Err(Error::internal(&problem.detail));
        }
        let problem = serde_json::to_vec(problem).map_err(Error::internal)?;
        Ok(event(None, Some("problem"), &problem))
    }
}

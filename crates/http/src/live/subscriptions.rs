//! The subscriptions of a live query. Under access rules they belong to the client's session, so the engine wakes the query only
//! for that user's scopes and memberships.

use std::time::Duration;

use bonsaidb_core::Result;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Segment, Test};
use bonsaidb_core::internal::request::AsyncService;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest, Subject};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_local::AsyncDatabase;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::sleep;

use crate::lookup::Collection;

/// The polling interval for sources without change notifications.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The documents that the includes of a result have read, or would have if they existed.
pub type Dependencies = Vec<(CollectionName, Filter)>;

/// The header of an evaluation's response that has them.
pub const DEPENDENCIES: &str = "bonsaidb-dependencies";

/// Documents of a database: all, those of a collection, or one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Documents {
    pub database: String,
    pub collection: Option<String>,
    pub id: Option<String>,
    /// The parameter `where`.
    pub filter: Option<String>,
    /// The other parameters that may read further collections, with their values.
    pub joining: Vec<(&'static str, String)>,
    pub reads_attachments: bool,
    /// The encoded [`Dependencies`] of the last result. Without them, an include depends on its whole collection.
    pub dependencies: Option<String>,
}

/// The subscriptions of one evaluation.
#[derive(Debug)]
pub struct Subscriptions {
    /// The long polls, each from the position before the evaluation.
    polls: Vec<(AsyncDatabase, ChangeRequest)>,
    /// Whether these do not cover all that the query reads, so that it also runs at intervals.
    pub is_polled: bool,
}

impl Subscriptions {
    /// No subscription: the query runs again at once.
    pub const NONE: Self = Self {
        polls: Vec::new(),
        is_polled: false,
    };
    /// No subscription: the query runs again after an interval.
    pub const POLLED: Self = Self {
        polls: Vec::new(),
        is_polled: true,
    };

    /// Subscribes to one subject.
    pub async fn to(database: &AsyncDatabase, subject: Subject) -> Result<Self> {
        let mut one = Self::NONE;
        one.add(database, subject).await.map(|()| one)
    }

    /// Subscribes to all that `source` reads, with the handle of its `client`.
    pub async fn to_documents(
        source: &Documents,
        client: &AsyncDatabase,
        unrestricted: &AsyncDatabase,
    ) -> Self {
        let (mut all, schematic) = (Self::NONE, client.schematic());
        let Some(Ok(collection)) = source
            .collection
            .as_ref()
            .map(|name| Collection::find(client, name))
        else {
            return Self::POLLED;
        };
        // The evaluation reports invalid parameters.
        let id = source.id.as_ref().and_then(|id| collection.id(id).ok());
        let filter = match &id {
            Some(id) => equals(Segment::Id, Literal::Key(id.to_vec().into())),
            None => source
                .filter
                .as_ref()
                .and_then(|text| text.parse().ok())
                .and_then(|filter| {
                    let evaluator = schematic.evaluator(&collection.name).ok()?;
                    evaluator.translate_filter(filter).ok()
                })
                .unwrap_or_default(),
        };
        let mut subject = Subject::documents(collection.name.clone(), filter);
        let has_includes = all.add_dependencies(source, client).await.is_some();
        if let Ok(evaluator) = schematic.evaluator(&collection.name) {
            for (name, text) in source
                .joining
                .iter()
                .filter(|(name, _)| !has_includes || *name != "include")
            {
                subject
                    .include(&crate::joins::relations(&evaluator, name, text).unwrap_or_default());
            }
        }
        all.add_or_poll(client, subject).await;
        let attachments = schematic
            .attachments()
            .iter()
            .find(|one| one.documents == collection.name);
        if let (true, Some(attachments), Some(id)) = (source.reads_attachments, attachments, id) {
            let filter = equals(Segment::Name("document".into()), Literal::of(&id));
            all.add_or_poll(
                unrestricted,
                Subject::documents(attachments.entries.clone(), filter),
            )
            .await;
        }
        all
    }

    async fn add_dependencies(&mut self, source: &Documents, client: &AsyncDatabase) -> Option<()> {
        let encoded = data_encoding::BASE64
            .decode(source.dependencies.as_ref()?.as_bytes())
            .ok()?;
        for (collection, filter) in bonsaidb_wire::decode::<Dependencies>(&encoded).ok()? {
            self.add(client, Subject::documents(collection, filter))
                .await
                .ok()?;
        }
        Some(())
    }

    async fn add_or_poll(&mut self, database: &AsyncDatabase, subject: Subject) {
        if self.add(database, subject).await.is_err() {
            self.is_polled = true;
        }
    }

    async fn add(&mut self, database: &AsyncDatabase, subject: Subject) -> Result<()> {
        let mut poll = ChangeRequest::new(subject).waiting(Duration::MAX);
        poll.after = Some(Change::try_from(database.call(poll.clone().into()).await?)?.position);
        self.polls.push((database.clone(), poll));
        Ok(())
    }

    /// Waits until a subscription fires or fails.
    pub async fn changed(self) {
        let mut changes = FuturesUnordered::new();
        for (database, poll) in self.polls {
            changes.push(async move { drop(database.call(poll.into()).await) });
        }
        tokio::select! {
            Some(()) = changes.next() => {}
            () = sleep(POLL_INTERVAL), if self.is_polled => {}
            else => {}
        }
    }
}

fn equals(field: Segment, value: Literal) -> Filter {
    Filter::Field(vec![field], Test::Compare(Comparison::Equal, value))
}

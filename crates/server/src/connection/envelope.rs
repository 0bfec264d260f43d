//! The decoding and admission of a client request: checks of its quota, database access and failover epoch, and the
//! choice of how a retry is deduplicated.

use std::sync::{Arc, LazyLock};

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{HasSchema, HasSession};
use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{Bookmark, Effect, Needs, Request, RequestContext, Scope};
use bonsaidb_core::{Error, networking};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::Replication;
use bonsaidb_wire::{Control, Envelope, Fault, WriteNumber, decode, encode};

use super::{Connection, limits};

/// The types of a client that has none.
static NO_TYPES: LazyLock<Arc<CallerTypes>> = LazyLock::new(Arc::default);

/// A decoded request.
pub(super) struct Incoming {
    pub operation: Operation,
    /// The handle of its session.
    pub storage: AsyncStorage,
    /// The context, with an idempotency token if the storage deduplicates the write.
    pub context: RequestContext,
    /// The types that it was written for.
    pub types: Arc<CallerTypes>,
    /// The token, if the result goes to the volatile tier instead.
    pub cached_write: Option<WriteToken>,
}

pub(super) enum Operation {
    /// The name of a request, and the request unless it is to be decoded again once it has a worker.
    Database(&'static str, Option<Request>),
    Control(Control),
}

impl Operation {
    /// Drops a long request that may have to queue: quotas count its encoded `length`, and it can decode to 32 times that.
    fn database(request: Request, length: usize) -> Self {
        let is_retained = length <= limits::SMALL_BYTES || !needs_worker(&request);
        Self::Database(request.name(), is_retained.then_some(request))
    }
}

/// False for the writes, and the reads on their path, that scan nothing and hold no thread while they wait.
pub(super) fn needs_worker(request: &Request) -> bool {
    match request {
        Request::Write(write) if write.is_of_documents() => write.count_queries() > 0,
        Request::Write(write) => !write.is_single_key(),
        Request::ClosureRead(read) => read.is_query(),
        Request::GetKey(..) => false,
        _ => true,
    }
}

impl Connection {
    /// Lets the client send the rest of a large request, unless it writes to an overloaded database.
    pub(super) async fn admit_large(&self, id: u32, length: u32) {
        let (state, database) = (&self.server.state, self.written_database(id));
        let check = || match &database {
            Some(name) if self.lock().is_admitted => state.check_load(name),
            _ => Ok(()),
        };
        if let Err(error) = self.channel.admit(id, length, check).await {
            let fault = Fault::from(error);
            let encoded = encode(&fault).unwrap_or_default();
            state
                .metrics
                .begin(self.protocol(), "unknown")
                .end(&Err::<(), _>(fault));
            self.channel.driver.with(|wire| wire.refuse(id, encoded));
        }
    }

    /// Returns the database of a cluster that a large request writes, as its first frame tells.
    fn written_database(&self, id: u32) -> Option<String> {
        self.server.state.node_id()?;
        let prefix = self.channel.driver.with_no_wake(|wire| {
            let prefix = wire.prefix(id)?;
            Some(prefix[..prefix.len().min(limits::SMALL_BYTES)].to_vec())
        })?;
        let envelope = Envelope::from_prefix(&prefix)?;
        let (storage, name) = (
            self.client.storage_for(envelope.session),
            envelope.database?,
        );
        limits::is_permitted_write(&storage, name, envelope.operation).then(|| name.to_owned())
    }

    /// Decodes and admits a request. One that `is_large` has passed the check of the load before it was sent.
    ///
    /// Returns `None` if the client must describe its types first.
    pub(super) async fn decode(
        &self,
        body: &[u8],
        decoded: Option<Request>,
        is_large: bool,
    ) -> Result<Option<Incoming>, Error> {
        if self.quota.is_privileged() {
            self.quota.current().await_capacity().await;
        }
        let envelope = decode::<Envelope<'_>>(body)?;
        let storage = self.client.storage_for(envelope.session);
        let (effect, operation) = if let Some(name) = envelope.database {
            limits::check_length(name)?;
            limits::authorize(&storage, name, envelope.operation)?;
            let request = decoded.map_or_else(|| decode(envelope.operation), Ok);
            let request = request.or_else(|error| {
                Needs::Anything
                    .check(storage.session(), name)
                    .and(Err(error))
            })?;
            if !is_large
                && request.scope() == Scope::Leader
                && let Err(overloaded) = self.server.state.check_load(name)
            {
                request.needs().check(storage.session(), name)?;
                return Err(overloaded);
            }
            (request.effect(), Operation::database(request, body.len()))
        } else {
            let control = decode::<Control>(envelope.operation)?;
            (control.effect(), Operation::Control(control))
        };
        let context = self.context_of(&envelope, effect)?;
        let cached_write = envelope
            .write
            .filter(|_| effect != Effect::Read && context.token.is_none())
            .map(|write| self.token_of(write));
        let types = match self.known_types(&envelope) {
            None => Box::pin(self.learn_types(&envelope, &storage)).await?,
            known => known,
        };
        Ok(types.map(|types| Incoming {
            operation,
            storage,
            context,
            types,
            cached_write,
        }))
    }

    /// Returns the types of a request, if this connection has met them before.
    pub(super) fn known_types(&self, envelope: &Envelope<'_>) -> Option<Arc<CallerTypes>> {
        let header = envelope.types.as_ref();
        header.map_or_else(
            || Some(Arc::clone(&NO_TYPES)),
            |header| self.types.get(header),
        )
    }

    async fn learn_types(
        &self,
        envelope: &Envelope<'_>,
        storage: &AsyncStorage,
    ) -> Result<Option<Arc<CallerTypes>>, Error> {
        let (Some(header), Some(name)) = (&envelope.types, envelope.database) else {
            return Err(Error::protocol("only a request for a database has types"));
        };
        // A session that may do nothing there gets no work done, and does not learn whether the database exists.
        limits::hide_database(storage, name, envelope.operation)?;
        limits::check_name(name)?;
        let database = storage.database_by_name(name).await?;
        (self.types).learn(header, database.schematic().caller_types())
    }

    pub(super) fn context_of(
        &self,
        envelope: &Envelope<'_>,
        effect: Effect,
    ) -> Result<RequestContext, Error> {
        let state = &self.server.state;
        let in_cluster = state.node_id().is_some();
        let write = envelope.write.filter(|_| effect.takes_token(in_cluster));
        let mut context = RequestContext {
            token: write.map(|write| self.token_of(write)),
            is_retry: true, // Only the cluster options say otherwise.
            ..RequestContext::default()
        };
        let Some(options) = envelope.cluster else {
            return Ok(context);
        };
        (context.level, context.bookmark) = (options.level, options.bookmark);
        context.is_retry = options.first_server.is_some();
        if context.bookmark.epoch.0 > 0 && context.bookmark.epoch > self.bookmark(None).epoch {
            return Err(Error::unavailable(
                "this node has not yet learned of a forced failover",
            ));
        }
        if options
            .first_server
            .is_some_and(|first| first != state.identity)
            && !effect.is_retryable_elsewhere(in_cluster)
        {
            // Only that server knows the outcome.
            return Err(Error::Networking(networking::Error::Disconnected));
        }
        Ok(context)
    }

    fn token_of(&self, WriteNumber { slot, number }: WriteNumber) -> WriteToken {
        WriteToken {
            client: self.identity.get().copied().unwrap_or_default(),
            slot,
            number,
        }
    }

    pub(super) fn bookmark(&self, database: Option<&str>) -> Bookmark {
        let storage = self.server.state.storage.as_blocking();
        Replication(storage)
            .bookmark(database.unwrap_or(ADMIN_DATABASE_NAME))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::DocumentId;
    use bonsaidb_core::schema::{CollectionName, Qualified};

    use super::*;

    #[test]
    fn a_long_request_queues_in_its_encoded_form() {
        let operation = |count| {
            let ids = vec![DocumentId::default(); count];
            let request = Request::GetMultiple(CollectionName::private("a"), ids);
            let length = encode(&request).unwrap().len();
            Operation::database(request, length)
        };
        assert!(matches!(operation(10), Operation::Database(_, Some(_))));
        assert!(matches!(operation(10_000), Operation::Database(_, None)));
    }
}

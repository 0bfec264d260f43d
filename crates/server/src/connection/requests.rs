//! From a request to its answer: finds the session, the database or the subscriber it is about, and the operation.
//!
//! Every request runs through a handle of its session, so the guard of the storage is the only check. The numbers of
//! sessions and subscribers mean something on their own connection alone.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::connection::Authentication;

use bonsaidb_core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_core::{Error, networking};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use bonsaidb_wire::cluster::is_recorded;
use bonsaidb_wire::handles::{
    AssumeIdentity, Authenticate, CallApi, CreateSubscriber, EndSession, EndSubscriber,
    ListenToApis, ReadInPages, ResumeSession,
};
use bonsaidb_wire::tables::{self, database, key_value, low_level, pubsub, storage, subscriber};
use bonsaidb_wire::{Fault, Operation, Request, decode, encode};

use super::envelope::Opened;
use super::replies::{Messages, Reply};
use super::{Connection, limits, slow_log};
use crate::format::Format;
use crate::handle::ApiCall;
use crate::hosted::HOSTED;
use crate::login_limiter::counted_address;
use crate::metrics::{Protocol, SlowRequest};

/// How long the name of a database may be, as that of its folder.
const NAME_BYTES_MAX: usize = 255;

/// Whether an operation keeps no thread for itself: it is short, is done by the committers, waits for something, or takes
/// its turn for each page of its result.
const fn is_light(tag: u32) -> bool {
    matches!(
        tag,
        low_level::ApplyTransaction::TAG
            | low_level::ListFromCollection::TAG
            | low_level::ListHeadersFromCollection::TAG
            | low_level::QueryByName::TAG
            | low_level::QueryByNameWithDocs::TAG
            | ReadInPages::TAG
            | Authenticate::TAG
            | database::FollowTransactions::TAG
            | key_value::ExecuteKeyOperation::TAG
            | pubsub::PublishBytes::TAG
            | pubsub::PublishBytesToAll::TAG
            | CreateSubscriber::TAG
            | EndSession::TAG
            | ListenToApis::TAG
    )
}

impl Connection {
    /// Carries out a request, and counts it.
    pub(super) async fn carry_out(
        self: &Arc<Self>,
        id: u32,
        opened: &Opened<'_>,
    ) -> Result<Reply, Fault> {
        let request = &opened.request;
        let operation = tables::name(request.tag).unwrap_or("unknown");
        let protocol = Protocol::of(*self.client.transport(), self.client.address());
        let begun = self.server.state.metrics.begin(protocol, operation);
        let meter = self.meter();
        let running = meter.begin();
        let reply = meter.run(pin!(self.reply_to(id, opened))).await;
        running.end(
            reply.is_ok()
                && !matches!(
                    request.tag,
                    AssumeIdentity::TAG | Authenticate::TAG | ResumeSession::TAG | EndSession::TAG
                ),
        );
        self.server
            .state
            .write_alarm
            .observe(&self.server.state.storage, (&reply).into())
            .await;
        if let Some(time) = begun.end(&reply)
            && !slow_log::may_wait(request.tag)
        {
            self.server.state.metrics.add_slow(SlowRequest {
                ended_at: SystemTime::now(),
                protocol,
                operation,
                database: request
                    .database
                    .map(|name| name.chars().take(NAME_BYTES_MAX).collect()),
                collection: slow_log::collection(request),
                time,
            });
        }
        match reply {
            Ok(Reply::Whole(answer)) if opened.wants_bookmark => {
                let marked = encode(&(self.bookmark(request.database), Bytes::from(answer)));
                marked
                    .map(Reply::Whole)
                    .map_err(|error| Fault::from(&error))
            }
            reply => reply,
        }
    }

    async fn reply_to(self: &Arc<Self>, id: u32, opened: &Opened<'_>) -> Result<Reply, Fault> {
        let request = &opened.request;
        let told = |error: Error| Fault::from(&error);
        if self.is_proven() {
            self.quota().await_capacity().await;
        }
        if request.tag == CallApi::TAG {
            let answer = self.call_api(request).await?;
            self.prove_anonymous().map_err(told)?;
            return encode(&answer).map(Reply::Whole).map_err(told);
        }
        #[cfg(feature = "gateway")]
        if let Some(answer) = self.serve_gateway(id, request).await.map_err(told)? {
            return Ok(Reply::Whole(answer));
        }
        if request.tag == low_level::GetFromCollection::TAG {
            // Mostly it is done at once. When the disk is slow, each takes a thread.
            let _permits = (
                self.permits.acquire().await,
                self.quota().reads.acquire().await,
            );
            self.quota().await_capacity().await;
            return self.serve(id, opened).await.map_err(told);
        }
        if is_light(request.tag) || request.subscriber != 0 {
            return self.serve(id, opened).await.map_err(told);
        }
        let begun = Instant::now();
        let _permit = self.acquire_worker().await;
        if begun.elapsed() > Duration::from_millis(request.milliseconds.into()) {
            let error = networking::Error::RequestTimeout; // The client has given up.
            return Err(told(Error::Networking(error)));
        }
        self.serve(id, opened).await.map_err(told)
    }

    /// Waits until this client, and all together, may have another thread at work.
    pub(super) async fn acquire_worker(&self) -> impl Sized + Send + use<'_> {
        (
            self.permits.acquire().await,
            self.quota().acquire_worker().await,
        )
    }

    async fn serve(&self, id: u32, opened: &Opened<'_>) -> Result<Reply, Error> {
        let request = &opened.request;
        let (tag, arguments) = (request.tag, request.arguments);
        if request.subscriber != 0 {
            if tag == EndSubscriber::TAG {
                let ended = self.lock().subscribers.remove(&request.subscriber);
                drop(ended); // Not under the lock.
                return encode(&()).map(Reply::Whole);
            }
            // It has a session of its own, which may have ended.
            let subscriber = self.lock().subscribers.get(&request.subscriber).cloned();
            let gone = || Error::expired("the subscriber is gone");
            let subscriber = subscriber.ok_or_else(gone)?;
            let answer = subscriber::serve(&subscriber, tag, arguments).await;
            return answer.ok_or_else(unknown)?.map(Reply::Whole);
        }
        let storage = self.storage_for(request.session);
        let Some(name) = request.database else {
            return self.serve_storage(&storage, request).await;
        };
        check_length(name)?;
        limits::authorize(&storage, name, request)?;
        let served = self.serve_named(id, opened, &storage, name).await;
        // Only those who may use a database learn whether it exists.
        if served.is_err() {
            limits::check_any_right(&storage, name, request)?;
        }
        served
    }

    async fn serve_named(
        &self,
        id: u32,
        opened: &Opened<'_>,
        storage: &AsyncStorage,
        name: &str,
    ) -> Result<Reply, Error> {
        let Opened {
            request: Request { tag, arguments, .. },
            call,
            ..
        } = *opened;
        check_name(name)?;
        let mut database = storage.database_by_name(name).await?;
        if self.server.state.node_id().is_some() {
            database = database.as_blocking().with_call(call).into_async();
        }
        if tag == CreateSubscriber::TAG {
            limits::check_handles(self.lock().subscribers.len(), "subscribers")?;
            let subscriber = database.create_subscriber().await?;
            let receiver = AsyncSubscriber::receiver(&subscriber).clone();
            self.lock().subscribers.insert(id, subscriber);
            return Ok(Reply::Messages(Messages::Subscriber(receiver)));
        }
        if let Some(token) = call.token.filter(|_| is_recorded(tag)) {
            return apply_once(&database, token, tag, arguments)
                .await
                .map(Reply::Whole);
        }
        if let Some(answer) = self.serve_in_pages(id, &database, tag, arguments).await? {
            return Ok(Reply::Whole(answer));
        }
        if tag == database::FollowTransactions::TAG {
            return self.follow(&database, arguments).await.map(Reply::Whole);
        }
        serve_database(&database, tag, arguments)
            .await
            .map(Reply::Whole)
    }

    /// Answers when there are changes. One who waits for some keeps no server that is to end.
    async fn follow(&self, database: &AsyncDatabase, arguments: &[u8]) -> Result<Vec<u8>, Error> {
        let tag = database::FollowTransactions::TAG;
        tokio::select! {
            answer = serve_database(database, tag, arguments) => answer,
            () = self.server.state.shutdown.begun() => {
                let mut asked = decode::<database::FollowTransactions>(arguments)?;
                asked.wait = false;
                serve_database(database, tag, &encode(&asked)?).await
            }
        }
    }

    async fn serve_storage(
        &self,
        storage: &AsyncStorage,
        request: &Request<'_>,
    ) -> Result<Reply, Error> {
        let (tag, arguments) = (request.tag, request.arguments);
        if tag == storage::SetUserPassword::TAG {
            self.check_privacy()?;
        }
        if tag == storage::ListDatabases::TAG {
            let mut databases = storage.list_databases().await?;
            databases.retain(|database| database.name != HOSTED);
            return encode(&databases).map(Reply::Whole);
        }
        if tag == storage::DeleteDatabase::TAG {
            let storage::DeleteDatabase { name } = decode(arguments)?;
            check_name(&name)?;
        }
        if let Some(answer) = storage::serve(storage, tag, arguments).await {
            return answer.map(Reply::Whole);
        }
        if matches!(
            tag,
            AssumeIdentity::TAG | Authenticate::TAG | ResumeSession::TAG
        ) {
            limits::check_handles(self.lock().secrets.len(), "sessions")?;
        }
        let begun = match tag {
            AssumeIdentity::TAG => {
                let AssumeIdentity { identity } = decode(arguments)?;
                let storage = storage.assume_identity(identity).await?;
                self.begin_session(storage, None).await
            }
            Authenticate::TAG => {
                let Authenticate { authentication } = decode(arguments)?;
                if matches!(authentication, Authentication::Password { .. }) {
                    self.check_privacy()?;
                }
                let address = counted_address(*self.client.address());
                let login =
                    self.server
                        .state
                        .login_limiter
                        .authenticate(address, storage, authentication);
                let storage = login.await?;
                self.begin_session(storage, None).await
            }
            ResumeSession::TAG => {
                let ResumeSession { secret } = decode(arguments)?;
                if let Some(resumed) = self.resumed_before(&secret) {
                    return encode(&resumed).map(Reply::Whole);
                }
                let resumed = self.resume(&secret).await?;
                self.begin_session(resumed, Some(secret)).await
            }
            EndSession::TAG => {
                self.end_session(request.session).await;
                return encode(&()).map(Reply::Whole);
            }
            ListenToApis::TAG => {
                let messages = self.client.take_messages();
                let twice = || Error::protocol("the client listens already");
                let messages = messages.map(Messages::Apis).map(Reply::Messages);
                return messages.ok_or_else(twice);
            }
            _ => return Err(unknown()),
        };
        let new = begun?;
        if new.session.identity().is_some() {
            self.server
                .notify_authenticated(&self.client, &new.session)
                .await;
        }
        encode(&new).map(Reply::Whole)
    }

    /// Has the handler of a custom API answer. It is not interrupted when the client does not wait any more.
    async fn call_api(&self, request: &Request<'_>) -> Result<Bytes, Fault> {
        let told = |error: Error| Fault::from(&error);
        let CallApi {
            name,
            request: body,
        } = decode(request.arguments).map_err(told)?;
        if !self.server.api_names().contains(&name) {
            return Err(told(Error::ApiNotFound(name)));
        }
        let storage = self.storage_for(request.session);
        let _permit = self.permits.acquire().await;
        let call = ApiCall {
            client: Arc::clone(&self.client),
            storage,
            name,
            request: body,
            format: Format::Pot,
        };
        self.server.call_api(call).await
    }
}

/// Applies a transaction that the client may have sent before.
async fn apply_once(
    database: &AsyncDatabase,
    token: WriteToken,
    tag: u32,
    arguments: &[u8],
) -> Result<Vec<u8>, Error> {
    if tag == low_level::ApplyTransaction::TAG {
        let low_level::ApplyTransaction { transaction } = decode(arguments)?;
        let applied = database.apply_transaction_once(token, transaction);
        return encode(&applied.await?);
    }
    let key_value::ApplyTransactionWithKeys { transaction, keys } = decode(arguments)?;
    let applied = database.apply_transaction_with_keys_once(token, transaction, keys);
    encode(&applied.await?)
}

async fn serve_database(
    database: &AsyncDatabase,
    tag: u32,
    arguments: &[u8],
) -> Result<Vec<u8>, Error> {
    if let Some(answer) = low_level::serve(database, tag, arguments).await {
        return answer;
    }
    if let Some(answer) = database::serve(database, tag, arguments).await {
        return answer;
    }
    if let Some(answer) = key_value::serve(database, tag, arguments).await {
        return answer;
    }
    let answer = pubsub::serve(database, tag, arguments).await;
    answer.unwrap_or_else(|| Err(unknown()))
}

/// For clients, there is no database that the server keeps for itself.
fn check_name(name: &str) -> Result<(), Error> {
    match name {
        HOSTED => Err(Error::DatabaseNotFound(name.to_owned())),
        _ => check_length(name),
    }
}

/// Keeps a name that no database can have out of errors and logs, except for its beginning.
pub(super) fn check_length(name: &str) -> Result<(), Error> {
    if name.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    let beginning = name.chars().take(32).chain("...".chars());
    Err(Error::DatabaseNotFound(beginning.collect()))
}

fn unknown() -> Error {
    Error::unsupported("this server does not know the operation")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_too_long_is_refused_and_not_repeated() {
        assert!(check_name(&"x".repeat(NAME_BYTES_MAX)).is_ok());
        let refused = check_name(&"x".repeat(NAME_BYTES_MAX + 1)).unwrap_err();
        assert!(refused.to_string().len() < NAME_BYTES_MAX);
    }
}

//! The execution of requests that address no single database: management of databases and users, logins, pub/sub
//! subscribers and custom APIs.
//!
//! The numbers of sessions and subscribers are valid on their own connection only.

use std::sync::Arc;

use bonsaidb_core::api::ApiName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::{Authentication, HasSession};
use bonsaidb_core::internal::request::{Needs, Response, StorageRequest};
use bonsaidb_core::internal::typed::handle::AsyncStorageHandle;
use bonsaidb_core::pubsub::{AsyncPubSub, Receiver, Subscriber};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::internal::{Clients, Credentials, Limiter};
use bonsaidb_wire::{Control, Envelope, Fault, Login, NewSession, Secret, encode};

use super::channel::{Messages, Reply};
use super::{Connection, limits};
use crate::format::Format;
use crate::handle::ApiCall;
use crate::hosted::HOSTED;

impl Connection {
    pub(super) async fn serve_control(
        &self,
        id: u32,
        envelope: &Envelope<'_>,
        storage: AsyncStorage,
        control: Control,
    ) -> Result<Reply, Fault> {
        let response = match control {
            Control::Storage(request) => {
                let served = std::pin::pin!(self.serve_storage(&storage, request));
                encode(&self.quota.on_worker_for(envelope, served).await?)
            }
            Control::Login(login) => encode(&self.log_in(envelope, &storage, login).await?),
            Control::EndSession => encode(&self.end_session(envelope.session).await),
            Control::CreateSubscriber(name) => {
                let receiver = self.create_subscriber(id, &storage, &name).await?;
                return Ok(Reply::Messages(Messages::Subscriber(receiver)));
            }
            Control::CreateStampedSubscriber(name) => {
                let receiver = self.create_subscriber(id, &storage, &name).await?;
                receiver.enable_stamps();
                return Ok(Reply::Messages(Messages::Subscriber(receiver)));
            }
            Control::WatchHealth => {
                if std::mem::replace(&mut self.lock().watches_health, true) {
                    return Err(Error::protocol("the client is already watching").into());
                }
                let mut health = self.server.state.clients.health.subscribe();
                health.mark_changed();
                return Ok(Reply::Messages(Messages::Health(health)));
            }
            Control::Subscribe(id, topic) => {
                encode(&self.subscriber(id)?.subscribe_to_bytes(topic)?)
            }
            Control::Unsubscribe(id, topic) => {
                encode(&self.subscriber(id)?.unsubscribe_from_bytes(&topic)?)
            }
            Control::EndSubscriber(id) => {
                let _dropped_unlocked = self.lock().subscribers.remove(&id);
                encode(&())
            }
            Control::CallApi(name, request) => {
                encode(&self.call_api(storage, name, request).await?)
            }
            Control::ListenToApis => {
                let twice = || Error::protocol("the client is already listening");
                let messages = self.client.take_messages().ok_or_else(twice)?;
                return Ok(Reply::Messages(Messages::Apis(messages)));
            }
            Control::Http(request) => self.serve_http(envelope.session, &request).await,
            Control::HttpStream(request) => self.stream_http(id, envelope.session, &request).await,
        };
        Ok(Reply::Whole(response?))
    }

    async fn serve_storage(
        &self,
        storage: &AsyncStorage,
        request: StorageRequest,
    ) -> Result<Response> {
        match &request {
            StorageRequest::SetPassword(..) => self.require_confidential()?,
            StorageRequest::DeleteDatabase(name) => limits::check_name(name)?,
            _ => {}
        }
        let mut response = storage.execute(request).await?;
        if let Response::Databases(databases) = &mut response {
            databases.retain(|database| database.name != HOSTED);
        }
        Ok(response)
    }

    async fn log_in(
        &self,
        envelope: &Envelope<'_>,
        storage: &AsyncStorage,
        login: Login,
    ) -> Result<NewSession> {
        let _permit = match login {
            Login::Authenticate(_) => None, // It has a limiter of its own.
            _ => Some(self.quota.acquire_worker_for(envelope).await?),
        };
        limits::check_handles(self.client.sessions().len(), "sessions")?;
        let (store, node) = (&self.server.state.sessions, self.server.state.node_id());
        let address = Limiter::address_of(*self.client.address());
        let (storage, secret) = match login {
            Login::AssumeIdentity(identity) => (storage.assumed(identity).await?, None),
            Login::Authenticate(credentials) => {
                if matches!(credentials, Authentication::Password { .. }) {
                    self.require_confidential()?;
                }
                (
                    Clients(storage).authenticate(address, credentials).await?,
                    None,
                )
            }
            Login::Resume(secret) => match self.already_resumed(&secret) {
                Some(resumed) => return Ok(resumed),
                None => (
                    store.resume(node, self.number, &secret).await?,
                    Some(secret),
                ),
            },
        };
        let session = storage.session().cloned().unwrap_or_default();
        self.quota.promote_on_login(&session)?;
        let secret = match secret {
            Some(secret) => secret,
            None => store.attach(node, self.number, &storage).await?,
        };
        let number = self.client.next_session_number();
        {
            let mut sessions = self.client.sessions();
            // Concurrent logins may all have passed the first check.
            limits::check_handles(sessions.len(), "sessions")?;
            sessions.insert(number, (Clients(&storage).for_address(address), secret));
        }
        if session.identity().is_some() {
            self.server
                .notify_authenticated(&self.client, &session)
                .await;
        }
        Ok(NewSession {
            number,
            secret,
            session,
        })
    }

    /// Returns the session of a secret, if it is already on this connection.
    fn already_resumed(&self, secret: &Secret) -> Option<NewSession> {
        let sessions = self.client.sessions();
        let (number, (storage, _)) = sessions.iter().find(|(_, (_, other))| other == secret)?;
        let is_valid = *secret != Secret::default() && !Credentials(storage).is_revoked();
        is_valid.then_some(NewSession {
            number: *number,
            secret: *secret,
            session: storage.session()?.clone(),
        })
    }

    async fn end_session(&self, number: u64) {
        let Some((storage, secret)) = self.client.sessions().remove(&number) else {
            return;
        };
        self.server.state.sessions.log_out(&secret).await;
        let session = storage.session().cloned().unwrap_or_default();
        drop(storage);
        self.server.notify_logged_out(&self.client, session).await;
    }

    pub(super) fn require_confidential(&self) -> Result<()> {
        if self.is_confidential {
            return Ok(());
        }
        Err(Error::invalid_request(
            "passwords need an encrypted connection: use `wss://` or `bonsaidb://`, or serve with \
             `--behind-proxy` and the address of a proxy that terminates TLS",
        ))
    }

    async fn create_subscriber(
        &self,
        id: u32,
        storage: &AsyncStorage,
        name: &str,
    ) -> Result<Receiver> {
        limits::check_length(name)?;
        Needs::CREATE_SUBSCRIBER.check(storage.session(), name)?;
        limits::check_name(name)?;
        let database = storage.database_by_name(name).await?;
        limits::check_handles(self.lock().subscribers.len(), "subscribers")?;
        let subscriber = database.create_subscriber().await?;
        let receiver = subscriber.receiver().clone();
        self.lock().subscribers.insert(id, subscriber);
        Ok(receiver)
    }

    /// A subscriber acts for the session that created it.
    fn subscriber(&self, id: u32) -> Result<bonsaidb_local::Subscriber> {
        let subscriber = self.lock().subscribers.get(&id).cloned();
        subscriber.ok_or_else(|| Error::expired("the subscriber no longer exists"))
    }

    /// Runs the handler of a custom API. A cancellation by the client does not interrupt it.
    async fn call_api(
        &self,
        storage: AsyncStorage,
        name: ApiName,
        request: Bytes,
    ) -> Result<Bytes, Fault> {
        if !self.server.api_names().contains(&name) {
            return Err(Error::ApiNotFound(name).into());
        }
        let _permit = self.quota.permits.acquire().await;
        let call = ApiCall {
            client: Arc::clone(&self.client),
            storage,
            name,
            request,
            format: Format::Pot,
        };
        let response = self.server.call_api(call).await?;
        self.quota.promote_anonymous()?;
        Ok(response)
    }
}

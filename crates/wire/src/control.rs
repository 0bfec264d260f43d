//! [`Control`]: the RPCs that address the server or the connection instead of a database, such as logins and
//! subscriptions, and their responses.

// A new variant must be classified.
#![deny(clippy::wildcard_enum_match_arm)]

use bonsaidb_core::api::ApiName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::circulate::Message;
use bonsaidb_core::connection::{Authentication, IdentityReference, Session};
use bonsaidb_core::internal::request::{Effect, StorageRequest};
use serde::{Deserialize, Serialize};

/// An operation without a database. Its response is empty, unless the variant names one. New variants go to the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Control {
    /// An operation on the storage: a [`Response`](bonsaidb_core::internal::request::Response).
    Storage(StorageRequest),
    /// Begins a session: a [`NewSession`].
    Login(Login),
    /// Ends the session of the envelope.
    EndSession,
    /// Creates a subscriber of a database. The id of this request identifies it, and carries each [`Delivery`].
    CreateSubscriber(String),
    /// Subscribes a subscriber to a topic.
    Subscribe(u32, Vec<u8>),
    /// Unsubscribes a subscriber from a topic.
    Unsubscribe(u32, Vec<u8>),
    /// Ends a subscriber. Its queued messages still arrive, and then a second response to the request that created it.
    EndSubscriber(u32),
    /// Calls a custom API with a request in Pot: its response, as bytes.
    CallApi(ApiName, Bytes),
    /// Opens the channel on which custom APIs push each [`ApiMessage`].
    ListenToApis,
    /// Tunnels an encoded request to the JSON API: an [`HttpResponse`].
    Http(Bytes),
    /// Tunnels a `GET`. An [`HttpResponse`] without a body is pushed first, and then the chunks of the body, which may never end.
    HttpStream(Bytes),
    /// Opens the channel on which the server pushes its [`Health`]: at once, and after each change.
    WatchHealth,
    /// Like `CreateSubscriber`, but each topic begins with an optional [`Stamp`](crate::Stamp).
    CreateStampedSubscriber(String),
}

/// The ability of a server to execute requests, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Health {
    /// It is a single server, or a node that reaches its leaders.
    #[default]
    Ready,
    /// It reaches no leader, which an election may explain.
    Electing,
    /// It does not reach the leader of some database, although another node does.
    Degraded,
    /// It has reached no leader for longer than an election takes.
    CutOff,
    /// It does not answer pings. No server reports this.
    Silent,
}

/// The ways to begin a session.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Login {
    /// By a password or a token.
    Authenticate(Authentication),
    /// By the permission to assume a user or a role.
    AssumeIdentity(IdentityReference<'static>),
    /// By the secret of a session from an earlier connection.
    Resume(Secret),
}

impl Control {
    /// Returns whether the operation reads, writes or is idempotent.
    pub const fn effect(&self) -> Effect {
        self.class().1
    }

    /// Returns the name of the operation in metrics and logs.
    pub const fn name(&self) -> &'static str {
        self.class().0
    }

    /// Sessions and subscribers end with their connection, so their operations are retried like reads.
    const fn class(&self) -> (&'static str, Effect) {
        match self {
            Self::Storage(request) => (request.name(), request.effect()),
            Self::Login(Login::Authenticate(_)) => ("authenticate", Effect::Read),
            Self::Login(Login::AssumeIdentity(_)) => ("assume_identity", Effect::Read),
            Self::Login(Login::Resume(_)) => ("resume_session", Effect::Read),
            Self::EndSession => ("end_session", Effect::Read),
            Self::WatchHealth => ("watch_health", Effect::Read),
            Self::CreateSubscriber(_) | Self::CreateStampedSubscriber(_) => {
                ("create_subscriber", Effect::Read)
            }
            Self::Subscribe(..) => ("subscribe", Effect::Read),
            Self::Unsubscribe(..) => ("unsubscribe", Effect::Read),
            Self::EndSubscriber(_) => ("end_subscriber", Effect::Read),
            Self::CallApi(..) => ("call_api", Effect::Write),
            Self::ListenToApis => ("listen_to_apis", Effect::Read),
            Self::Http(_) => ("http", Effect::Write),
            Self::HttpStream(_) => ("http_stream", Effect::Read),
        }
    }
}

/// The response to a tunneled HTTP request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HttpResponse {
    /// The status code.
    pub status: u16,
    /// The names and values of the headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Bytes,
}

/// The random secret by which a client resumes its session.
pub type Secret = [u8; 16];

/// The response to a login.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NewSession {
    /// The number of the session on this connection.
    pub number: u64,
    /// Resumes the session on another connection. Zeros mean that it cannot be resumed.
    pub secret: Secret,
    /// The identity and its current permissions.
    pub session: Session,
}

/// A message for a subscriber.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Delivery {
    /// The number of messages dropped so far because the subscriber's queue was full.
    pub lost: u64,
    /// The message.
    pub message: Message,
}

/// A response that a custom API pushes without a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ApiMessage {
    /// The name of the API.
    pub name: ApiName,
    /// The response, in Pot.
    pub response: Bytes,
}

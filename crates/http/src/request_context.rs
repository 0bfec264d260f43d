//! The argument that each HTTP handler receives: the request, its path parameters, and access to the databases with the
//! caller's permissions.

use std::fmt::Debug;
use std::net::IpAddr;
use std::sync::Arc;

use async_trait::async_trait;
use bonsaidb_core::Error;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::internal::value::json;
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::end_users::EndUsers;
use crate::live::Live;
use crate::message::Request;
use crate::problem::Result;
use crate::tasks::Tasks;

/// The input of a route handler.
pub struct RequestContext<'a> {
    pub storage: &'a AsyncStorage,
    pub access: Access<'a>,
    pub request: &'a Request,
    /// The decoded path parameters, in order.
    pub params: Vec<String>,
}

impl RequestContext<'_> {
    pub fn param(&self, index: usize) -> &str {
        self.params.get(index).map_or("", String::as_str)
    }

    /// Fails if the path is in a hidden database.
    pub fn check_database(&self) -> Result<()> {
        let name = self.param(0);
        if self.request.target.starts_with("/db/") && self.access.hidden.contains(&name) {
            return Err(Error::DatabaseNotFound(name.to_owned()).into());
        }
        Ok(())
    }

    /// Reads the body. An error names the field at fault.
    pub fn body<T: DeserializeOwned>(&self) -> Result<T> {
        Ok(json::parse(&self.request.body)?)
    }

    /// Opens the database that the first path parameter names.
    pub async fn database(&self) -> Result<AsyncDatabase> {
        Ok(self.storage.database_by_name(self.param(0)).await?)
    }
}

/// The facilities that are available to a request, in addition to its storage handle.
#[derive(Clone, Copy, Debug, Default)]
pub struct Access<'a> {
    /// Databases that are reported as not found.
    pub hidden: &'a [&'a str],
    /// Whether the client is on this machine, and so may name backup folders. Its writes are validated even without a session.
    pub is_local: bool,
    /// The body of a file upload, instead of that in the request.
    pub body: Option<&'a dyn BodySource>,
    /// The server's custom APIs.
    pub apis: Option<&'a dyn Apis>,
    /// HTTP login and logout.
    pub logins: Option<&'a dyn Logins>,
    /// The server's end users, if it has sign-up.
    pub end_users: Option<&'a Arc<EndUsers>>,
    /// The server's live queries.
    pub live: Option<&'a Live>,
    /// The server's part of `/status`.
    pub status: Option<&'a dyn ServerStatus>,
    /// The server's background tasks.
    pub tasks: Option<&'a Tasks>,
}

/// The most bytes of a [`BodyPart`].
pub const PART_BYTES: usize = 1 << 20;

/// A request body that is read on demand.
#[async_trait]
pub trait BodySource: Debug + Sync {
    /// Returns the next part, or `None` after the last.
    ///
    /// # Errors
    ///
    /// The body is truncated or too slow, or the session has ended.
    async fn next<'a>(&'a self) -> Result<Option<BodyPart<'a>>>;
}

/// Up to a mebibyte of a request body.
pub struct BodyPart<'a> {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// The share of the client's quota that it holds.
    pub permits: Box<dyn Send + Sync + 'a>,
}

bonsaidb_core::internal::debug_fields!(self => BodyPart<'_> { bytes: self.bytes.len() });

/// Custom APIs, called with JSON.
#[async_trait]
pub trait Apis: Debug + Sync {
    /// Calls the API `name` with a JSON request, and returns its JSON response.
    ///
    /// # Errors
    ///
    /// The handler's error, 404 for an unknown API, or 422 for an invalid request.
    async fn call(&self, name: &str, request: Vec<u8>) -> Result<Vec<u8>>;

    /// Returns the server whose APIs these are.
    #[cfg(feature = "schemars")]
    #[doc(hidden)]
    fn server(&self) -> &bonsaidb_server::internal::ServerHandle;
}

/// A source of server statistics for `/status`.
pub trait ServerStatus: Debug + Sync {
    /// Returns the fields to add to the statistics of the storage.
    ///
    /// # Errors
    ///
    /// Only internal errors.
    fn status(&self) -> Result<Map<String, Value>>;
}

/// Session management for stateless clients, which the HTTP service provides.
#[async_trait]
pub trait Logins: Debug + Sync {
    /// Verifies a password, and creates a session.
    ///
    /// # Errors
    ///
    /// 401 if the name or the password is wrong.
    async fn log_in(&self, username: &str, password: SensitiveString) -> Result<LoggedIn>;

    /// Verifies a password, and returns the id of its user.
    ///
    /// # Errors
    ///
    /// 401 if the name or the password is wrong.
    async fn identify(&self, username: &str, password: SensitiveString) -> Result<u64>;

    /// Creates a session for a user whose password this request has just set.
    ///
    /// # Errors
    ///
    /// Storage errors.
    async fn log_in_as(&self, username: &str, id: u64) -> Result<LoggedIn>;

    /// Returns the fingerprint of the request's session, unless that is a token's.
    fn session(&self) -> Option<u128>;

    /// Returns the handle that the client would have without a login.
    fn anonymous(&self) -> &AsyncStorage;

    /// Returns the client's address, if it is known.
    ///
    /// # Errors
    ///
    /// 403 if the connection must not carry passwords.
    fn confidential_address(&self) -> Result<Option<IpAddr>>;

    /// Returns whether a secret for creating the first administrator is outstanding.
    async fn is_setup_pending(&self) -> bool;

    /// Creates the first administrator, who is logged in at once.
    ///
    /// # Errors
    ///
    /// 403 if the secret is wrong, expired or used.
    async fn complete_setup(
        &self,
        secret: &SensitiveString,
        username: &str,
        password: SensitiveString,
    ) -> Result<LoggedIn>;

    /// Changes the caller's password, which ends all its sessions, and creates a new session.
    ///
    /// # Errors
    ///
    /// 401 if the current password is wrong, or the caller is not a user.
    async fn change_password(
        &self,
        current: SensitiveString,
        new: SensitiveString,
    ) -> Result<LoggedIn>;

    /// Ends the request's session. Returns the `Set-Cookie` value that deletes its cookie.
    ///
    /// # Errors
    ///
    /// Storage errors.
    async fn log_out(&self) -> Result<String>;

    /// Issues a ticket, which stands for the session in the URL of one request.
    ///
    /// # Errors
    ///
    /// The status 401 without a session.
    fn ticket(&self) -> Result<String>;
}

/// The credentials of a new session.
#[derive(Debug)]
pub struct LoggedIn {
    /// The name of the user.
    pub username: String,
    /// The bearer token for the `Authorization` header.
    pub token: SensitiveString,
    /// The `Set-Cookie` value for browsers.
    pub cookie: String,
}

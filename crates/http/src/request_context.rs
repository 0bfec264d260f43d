//! The context of a route handler: the request, its path parameters, and the caller's storage handle.

use std::fmt::Debug;

use async_trait::async_trait;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::{Error, json};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::live::Live;
use crate::message::Request;
use crate::problem::Problem;
use crate::tasks::Tasks;

/// A request on its way to the function of its route.
pub struct Asked<'a> {
    pub storage: &'a AsyncStorage,
    pub access: Access<'a>,
    pub request: &'a Request,
    /// What stands in the places of the path that have names.
    pub names: Vec<String>,
}

impl Asked<'_> {
    pub fn name(&self, place: usize) -> &str {
        self.names.get(place).map_or("", String::as_str)
    }

    /// Fails if the path is within a hidden database, whose name comes first.
    pub fn check_database(&self) -> Result<(), Problem> {
        let name = self.name(0);
        if self.request.target.starts_with("/db/") && self.access.hidden.contains(&name) {
            return Err(Error::DatabaseNotFound(name.to_owned()).into());
        }
        Ok(())
    }

    /// Reads the body. An error names the field at fault.
    pub fn body<T: DeserializeOwned>(&self) -> Result<T, Problem> {
        Ok(json::parse(&self.request.body)?)
    }

    /// The database, whose name comes first.
    pub async fn database(&self) -> Result<AsyncDatabase, Problem> {
        Ok(self.storage.database_by_name(self.name(0)).await?)
    }
}

/// What a client gets to see beside what its session may do.
#[derive(Clone, Copy, Debug, Default)]
pub struct Access<'a> {
    /// The names of databases that seem not to be there.
    pub hidden: &'a [&'a str],
    /// Whether it is on this machine, so that it may name folders for backups.
    pub names_folders: bool,
    /// The custom APIs, if a server answers.
    pub apis: Option<&'a dyn Apis>,
    /// The logins, if clients have no connection of their own.
    pub logins: Option<&'a dyn Logins>,
    /// What makes live answers, if a server answers.
    pub live: Option<&'a Live>,
    /// The server that answers.
    pub watched: Option<&'a dyn Watched>,
    /// What runs on when its request is answered, if a server answers.
    pub tasks: Option<&'a Tasks>,
}

/// Custom APIs, for clients without their types.
#[async_trait]
pub trait Apis: Debug + Sync {
    /// Answers a request. It and the response are JSON.
    ///
    /// # Errors
    ///
    /// Those of the handler, and of a request that does not fit.
    async fn call(&self, name: &str, request: Vec<u8>) -> Result<Vec<u8>, Problem>;
}

/// A server that says how it is doing.
pub trait Watched: Debug + Sync {
    /// Returns what there is to say beside what the storage has counted.
    ///
    /// # Errors
    ///
    /// None that a client is to blame for.
    fn status(&self) -> Result<Map<String, Value>, Problem>;
}

/// Logins, where a server keeps them for clients that have no connection of their own.
#[async_trait]
pub trait Logins: Debug + Sync {
    /// Proves a user by its password.
    ///
    /// # Errors
    ///
    /// The status 401 if they do not belong together.
    async fn log_in(&self, username: &str, password: SensitiveString) -> Result<LoggedIn, Problem>;

    /// Whether the first administrator is awaited, who has a secret for it.
    async fn awaits_first(&self) -> bool;

    /// Creates the first administrator, who is logged in at once.
    ///
    /// # Errors
    ///
    /// The status 403 if the secret is another one, too old, or was used.
    async fn log_in_first(
        &self,
        secret: &SensitiveString,
        username: &str,
        password: SensitiveString,
    ) -> Result<LoggedIn, Problem>;

    /// Gives the user of the request another password, which ends all its sessions, and begins one.
    ///
    /// # Errors
    ///
    /// The status 401 if the present password is another one, or the request came with no user's login.
    async fn change_password(
        &self,
        present: SensitiveString,
        new: SensitiveString,
    ) -> Result<LoggedIn, Problem>;

    /// Ends the session that the request came with. Returns the header `Set-Cookie` that has a browser forget it.
    ///
    /// # Errors
    ///
    /// Those of storing it.
    async fn log_out(&self) -> Result<String, Problem>;

    /// Returns a text that stands for the session in the address of one request.
    ///
    /// # Errors
    ///
    /// The status 401 without a session.
    fn ticket(&self) -> Result<String, Problem>;
}

/// A session that has begun.
#[derive(Debug)]
pub struct LoggedIn {
    /// The name of the user.
    pub username: String,
    /// What proves it in the header `Authorization`.
    pub token: SensitiveString,
    /// The header `Set-Cookie` by which a browser proves it.
    pub cookie: String,
}

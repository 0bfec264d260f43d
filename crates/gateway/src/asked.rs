//! The context of a route handler: the request, its path parameters, and the caller's storage handle.

use bonsaidb_core::Error;
use bonsaidb_core::json;
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::Access;
use crate::message::Request;
use crate::problem::Problem;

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

/// Reads a field of a body that is there: `null` is no value, and would be passed over.
pub fn given<'de, T, D>(from: D) -> Result<Option<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    T::deserialize(from).map(Some)
}

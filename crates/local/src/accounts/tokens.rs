//! The listing, creation and revocation of authentication tokens.

use std::time::{Duration, SystemTime};

use bonsaidb_core as core;
use bonsaidb_core::admin::{AuthenticationToken, Role, User};
use bonsaidb_core::connection::{
    AsyncConnection, Connection, IdentityId, IdentityReference, SensitiveString,
};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::named::{self, Named};
use crate::{Error, Result};

/// A token without its secret.
#[derive(Debug)]
pub struct Summary {
    /// The id.
    pub id: u64,
    /// `user` or `role`.
    pub owner_kind: &'static str,
    /// The name of the owner, unless that was deleted.
    pub owner: Option<String>,
    /// The time of its creation.
    pub created: SystemTime,
    /// The end of its lifetime, if it has one.
    pub expires: Option<SystemTime>,
}

/// The identity that a new token authenticates, by name.
#[derive(Clone, Copy, Debug)]
pub enum Owner<'a> {
    /// A user.
    User(&'a str),
    /// A role.
    Role(&'a str),
}

/// Returns the id in a text that is an id, or a whole token.
#[must_use]
pub fn parse_id(text: &str) -> Option<u64> {
    let id = AuthenticationToken::from_text(text).map(|(id, _)| id);
    id.or_else(|| text.parse().ok())
}

/// Lists the tokens.
#[twin]
pub async fn list_async(admin: &impl AsyncConnection) -> Result<Vec<Summary>> {
    let tokens = AuthenticationToken::all_async(admin).query().await?;
    let (mut users, mut roles) = (Vec::new(), Vec::new());
    for token in &tokens {
        match token.contents.identity {
            IdentityId::User(id) => users.push(id),
            IdentityId::Role(id) => roles.push(id),
            _ => {}
        }
    }
    let users = named::names_async::<User>(users, admin).await?;
    let roles = named::names_async::<Role>(roles, admin).await?;
    let summaries = tokens.into_iter().map(|token| {
        let (id, token) = (token.header.id, token.contents);
        let (owner_kind, owner) = match token.identity {
            IdentityId::User(id) => (User::KIND, users.get(id)),
            IdentityId::Role(id) => (Role::KIND, roles.get(id)),
            _ => (User::KIND, None),
        };
        Ok(Summary {
            id,
            owner_kind,
            owner,
            created: SystemTime::try_from(token.created_at).map_err(core::Error::internal)?,
            expires: token
                .expiry()
                .and_then(|expiry| SystemTime::UNIX_EPOCH.checked_add(expiry)),
        })
    });
    summaries.collect()
}

/// Creates a token, and returns its id and its text. The text cannot be read again.
#[twin]
pub async fn create_async(
    owner: Owner<'_>,
    lifetime: Option<Duration>,
    admin: &impl AsyncConnection,
) -> Result<(u64, SensitiveString)> {
    // Creating the token would report an unknown name as a failed login.
    let identity = match owner {
        Owner::User(name) => {
            IdentityReference::user(named::find_async::<User>(name, admin).await?.header.id)
        }
        Owner::Role(name) => {
            IdentityReference::role(named::find_async::<Role>(name, admin).await?.header.id)
        }
    }?;
    let token = AuthenticationToken::create_expiring_async(&identity, lifetime, admin).await?;
    let id = token.header.id;
    Ok((id, AuthenticationToken::to_text(id, &token.contents.token)))
}

/// Deletes a token, which revokes its sessions.
#[twin]
pub async fn delete_async(id: u64, admin: &impl AsyncConnection) -> Result<()> {
    let token = AuthenticationToken::get_async(&id, admin).await?;
    let token = token.ok_or_else(|| Error::NameNotFound {
        kind: "token",
        name: id.to_string(),
        existing: Vec::new(),
    })?;
    Ok(token.delete_async(admin).await?)
}

//! The types that identify an authenticated principal: a user or a role, by id or by name.

use serde::{Deserialize, Serialize};

use crate::Result;
use crate::value::document::{Nameable, NamedReference};

/// An authenticated user or role. Identities are equal if kind and id are.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Identity {
    /// A user.
    User {
        /// The id of the user.
        id: u64,
        /// The name of the user.
        username: String,
    },
    /// A role.
    Role {
        /// The id of the role.
        id: u64,
        /// The name of the role.
        name: String,
    },
}

impl Identity {
    const fn key(&self) -> (bool, u64) {
        match self {
            Self::User { id, .. } => (true, *id),
            Self::Role { id, .. } => (false, *id),
        }
    }
}

crate::support::by_key::eq_by!([] Identity, |this| this.key());

/// A user or role by name, id or document.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum IdentityReference<'name> {
    /// A user.
    User(NamedReference<'name, u64>),
    /// A role.
    Role(NamedReference<'name, u64>),
}

impl<'name> IdentityReference<'name> {
    /// Refers to a user.
    ///
    /// # Errors
    ///
    /// The errors of [`Nameable::name`].
    pub fn user<U: Nameable<'name, u64>>(user: U) -> Result<Self> {
        user.name().map(Self::User)
    }

    /// Refers to a role.
    ///
    /// # Errors
    ///
    /// The errors of [`Nameable::name`].
    pub fn role<R: Nameable<'name, u64>>(role: R) -> Result<Self> {
        role.name().map(Self::Role)
    }

    /// Returns a reference that borrows nothing.
    pub fn into_owned(self) -> IdentityReference<'static> {
        match self {
            Self::User(user) => IdentityReference::User(user.into_owned()),
            Self::Role(role) => IdentityReference::Role(role.into_owned()),
        }
    }
}

/// The id of a user or role.
#[derive(Copy, Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub enum IdentityId {
    /// The id of a user.
    User(u64),
    /// The id of a role.
    Role(u64),
}

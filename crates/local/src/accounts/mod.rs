//! The administration of users, groups, roles and tokens by name, over any connection. The `admin` commands and the routes
//! of the JSON API only parse the arguments of these operations, and print their results.
//!
//! The operations have the permissions of their connection. An unknown name is [`Error::NameNotFound`](crate::Error::NameNotFound),
//! and a name that is taken is [`Error::NameTaken`](crate::Error::NameTaken).

#![allow(clippy::missing_errors_doc)] // All operations have the same errors.

pub mod named;
pub mod permissions;
pub mod roles;
#[cfg(feature = "token-authentication")]
pub mod tokens;
pub mod users;

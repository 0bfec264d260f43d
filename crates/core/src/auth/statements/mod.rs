//! Generic access control: actions, resource names, statements and permissions.
//!
//! A [`Statement`] allows actions on resources. [`Permissions`] compiles many statements for [`Permissions::check`].
//! This module is independent of databases: BonsaiDb's resources and actions are in
//! [`permissions::bonsai`](crate::permissions::bonsai), and programs can define their own.
//!
//! It replaces the crate `actionable`, which BonsaiDb 0.5 re-exported.

mod action;
mod configuration;
mod denied;
#[cfg(feature = "compat")]
mod dispatcher;
mod identifier;
mod permissions;
mod resource;
mod statement;

pub use bonsaidb_macros::Action;
#[cfg(feature = "compat")]
pub use bonsaidb_macros::{Actionable, Dispatcher};

#[cfg(feature = "compat")]
pub use ::async_trait::async_trait;

pub use self::action::{Action, ActionName, ActionNameList};
pub use self::configuration::Configuration;
pub use self::denied::PermissionDenied;
#[cfg(feature = "compat")]
pub use self::dispatcher::Dispatcher;
pub use self::identifier::Identifier;
pub use self::permissions::Permissions;
pub use self::resource::ResourceName;
pub use self::statement::Statement;

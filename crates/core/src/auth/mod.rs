//! Authentication and authorization.
//!
//! - [`login`]: credentials, identities and sessions.
//! - [`statements`]: the permission statements, and the test of an action on a resource against them.
//! - [`builtin`]: the actions and resources that BonsaiDb defines.

pub mod builtin;
pub(crate) mod login;
pub mod statements;

//! Access rules and validators: which documents a user may read and write, and with what contents.
//!
//! `#[access(..)]` declares the rules of a collection, and `#[membership(..)]` the documents that make users members of
//! a scope. Rules narrow [permissions](crate::permissions): a session needs the permission, and the rule must hold, unless
//! the session is an [operator](is_operator). The guide `docs/guide/access.md` in the repository has the details.
//!
//! ```
//! use bonsaidb_core::Error;
//! use bonsaidb_core::access::Write;
//! use bonsaidb_core::schema::Collection;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize, Collection)]
//! #[collection(name = "notes", validate = Self::validate)]
//! #[access(scope = user, read = owner, write = owner)]
//! struct Note {
//!     user: u64,
//!     text: String,
//! }
//!
//! impl Note {
//!     fn validate(&mut self, _old: Option<&Self>, _: &mut Write<'_>) -> Result<(), Error> {
//!         if self.text.is_empty() {
//!             return Err(Error::refused("text", "must not be empty"));
//!         }
//!         Ok(())
//!     }
//! }
//! ```

mod membership;
mod permissions;
pub(crate) mod validators;
pub(crate) mod write;

pub use self::membership::Membership;
pub(crate) use self::permissions::remove_bypassed;
pub use self::permissions::{AccessAction, Audience, is_operator, statements};
pub use self::write::Write;

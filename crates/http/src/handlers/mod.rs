//! The route handlers of the JSON API, one module per resource. Each turns a request context and its query into a response.

pub mod calls;
pub mod databases;
pub mod documents;
pub mod end_users;
pub mod events;
pub mod example;
pub mod export;
#[cfg(feature = "files")]
pub mod files;
pub mod find;
pub mod groups;
mod idempotency;
mod import;
pub mod kv;
mod lists;
pub mod login;
pub mod maintenance;
pub mod modify;
mod patch;
pub mod permissions;
pub mod schema;
pub mod sign_up;
mod statement;
pub mod status;
pub mod tasks;
pub mod tokens;
pub mod transactions;
pub mod users;
pub mod views;

use crate::message::{BodyStream, Request, Response, non_null};
use crate::problem::{Problem, Result};
use crate::query::Query;
use crate::request_context::{LoggedIn, Logins, RequestContext};

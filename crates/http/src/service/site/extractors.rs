//! The axum extractors of an application's routes: the logged-in user, and handles of the database.

use std::sync::Arc;

use axum::extract::{FromRequestParts, OptionalFromRequestParts};
use axum::response::{IntoResponseParts, ResponseParts};
use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Identity, Session};
use bonsaidb_local::{AsyncDatabase, AsyncStorage};
use hyper::http::request::Parts;

use crate::end_users::Accounts;
use crate::problem::{Problem, Result};

/// The user who is logged in, by the cookie or a bearer token. Any other client gets the status 401, unless the route
/// takes an `Option<User>`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct User {
    /// The id, as in memberships and profiles.
    pub id: u64,
    /// The name with which the user logs in.
    pub name: String,
    /// The application's database, with the user's permissions, access rules and validators.
    pub database: AsyncDatabase,
}

/// The application's database, as the JSON API has it for this client: a user, a role, or an anonymous one.
#[derive(Clone, Debug)]
pub struct Visitor(pub AsyncDatabase);

/// The application's database, without permissions or access rules. Validators run, as for an operator without a user. It requires no login.
#[derive(Clone, Debug)]
pub struct Unrestricted(pub AsyncDatabase);

/// The part of a route's response that logs the client in as the end user with this id, by the cookie: `(LogIn(id), Redirect::to("/"))`.
/// **The route must have authenticated that user.** An account that is suspended or unverified gives an error instead.
///
/// Use it in a `POST`. With a `GET`, a link from another site could log its visitor in as an attacker.
#[derive(Clone, Copy, Debug)]
pub struct LogIn(pub u64);

impl IntoResponseParts for LogIn {
    type Error = std::convert::Infallible;

    fn into_response_parts(self, mut parts: ResponseParts) -> Result<ResponseParts, Self::Error> {
        parts.extensions_mut().insert(self);
        Ok(parts)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Accounts {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        Ok(Handles::of(parts)?.accounts.clone())
    }
}

/// The request extension from which the extractors read.
#[derive(Clone)]
pub(super) struct Handles {
    pub database: Arc<str>,
    /// An error if the request has invalid credentials, or they cannot be checked.
    pub visitor: Result<AsyncStorage>,
    pub unrestricted: AsyncStorage,
    pub accounts: Accounts,
}

impl Handles {
    fn of(parts: &Parts) -> Result<&Self> {
        let missing = || Error::internal("this extractor works only in the routes of an `App`");
        Ok(parts.extensions.get().ok_or_else(missing)?)
    }

    #[bonsaidb_core::internal::boxed]
    async fn open(&self, storage: &AsyncStorage) -> Result<AsyncDatabase> {
        Ok(storage.database_by_name(&self.database).await?)
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Unrestricted {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        let handles = Handles::of(parts)?;
        let database = handles.open(&handles.unrestricted).await?;
        Ok(Self(database.as_blocking().with_validators().into_async()))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Visitor {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        let handles = Handles::of(parts)?;
        handles.open(&handles.visitor.clone()?).await.map(Self)
    }
}

impl<S: Send + Sync> OptionalFromRequestParts<S> for User {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Option<Self>> {
        let handles = Handles::of(parts)?;
        let storage = handles.visitor.clone()?;
        let identity = storage.session().and_then(Session::identity);
        let Some(Identity::User { id, username }) = identity else {
            return Ok(None);
        };
        Ok(Some(Self {
            id: *id,
            name: username.clone(),
            database: handles.open(&storage).await?,
        }))
    }
}

impl<S: Send + Sync> FromRequestParts<S> for User {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self> {
        let user = Option::from_request_parts(parts, state).await?;
        user.ok_or_else(|| Problem::new(401, "invalid-credentials", "log in as a user first"))
    }
}

//! The client for pages: its module, and its TypeScript declarations with the program's types.

use bonsaidb_core::connection::{HasSchema, HasSession};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, collection_resource_name};
use bonsaidb_local::internal::Credentials;
use hyper::{Request, Response, StatusCode};

use super::authentication::Authenticator;
use super::body::{self, HttpBody, RequestBody};
use super::client::HttpClient;
use super::origin::Origin;
use super::{Http, console, empty};
use crate::gateway::{self, Body};
use crate::problem::{Problem, Result};
use crate::query::Query;
use crate::typescript;

pub(super) const PATHS: [&str; 2] = ["/api/client.js", "/api/client.d.ts"];

/// One file, so that a project can save it.
const MODULE: &str = concat!(
    include_str!("../../client/connection.js"),
    include_str!("../../client/live.js"),
    include_str!("../../client/filter.js"),
    include_str!("../../client/collection.js"),
    include_str!("../../client/database.js"),
);

impl Http {
    pub(super) async fn serve_client(
        &self,
        caller: &HttpClient,
        host: &str,
        request: Request<RequestBody>,
    ) -> Response<HttpBody> {
        let (head, _) = request.into_parts();
        let origin = Origin::of(&head.headers, host, &self.settings.origins);
        let mut response = if !head.method.is_safe() {
            empty(StatusCode::METHOD_NOT_ALLOWED)
        } else if head.uri.path() == PATHS[0] {
            console::file("client.js", MODULE.as_bytes())
        } else {
            let text = async {
                caller.admit(&self.server).await?;
                let auth =
                    Authenticator::find(self, caller, &head.headers, (host, &origin), None).await?;
                self.declarations(&auth, Query::parse(head.uri.query().unwrap_or_default())?)
                    .await
            };
            let response = text.await.map_or_else(Into::into, |text| {
                gateway::Response::with_type(
                    200,
                    "text/plain; charset=utf-8",
                    Body::Whole(text.into()),
                )
            });
            body::response(
                response.with_header("cache-control", "no-store".to_owned()),
                None,
            )
        };
        origin.allow(&mut response);
        response
    }

    /// Declares the collections that the caller may use, or could after a sign-up.
    async fn declarations(&self, auth: &Authenticator<'_>, mut query: Query) -> Result<String> {
        let (storage, end_users) = (&self.server.state.storage, self.state.end_users.get());
        let name = query
            .take("database")
            .or_else(|| Some(end_users?.database.clone()))
            .unwrap_or_default();
        query.finish()?;
        let missing = || {
            Problem::new(
                404,
                "database-not-found",
                "name a database that you may use: `?database=NAME`",
            )
        };
        let database = storage
            .database_by_name(&name)
            .await
            .map_err(|_| missing())?;
        let of_users = end_users
            .filter(|all| all.is_open())
            .map(|_| Credentials(storage).authenticated_permissions());
        let all = [
            auth.storage().session().map(|session| &session.permissions),
            of_users,
        ];
        let may_use = |collection: &&_| {
            let resource = collection_resource_name(&*name, collection);
            BonsaiAction::of_databases().any(|action| {
                all.iter()
                    .flatten()
                    .any(|one| one.allowed_to(&resource, &action))
            })
        };
        let usable: Vec<_> = database.schematic().collections().filter(may_use).collect();
        if usable.is_empty()
            || self
                .state
                .access(&self.server.state)
                .hidden
                .contains(&&*name)
        {
            return Err(missing());
        }
        Ok([
            include_str!("../../client/client.d.ts"),
            &typescript::declare(&name, database.schematic(), &usable)?,
        ]
        .concat())
    }
}

//! The transport-independent entry point of the JSON API: it routes and authorizes a request, runs its handler, and
//! returns the response.
//!
//! The HTTP service, the wire-protocol tunnel and the command line all call it. A request has exactly the permissions
//! of the given storage handle.

use bonsaidb_core::connection::{
    AsyncStorageConnection, HasSchema, HasSession, Identity, IdentityReference, Session,
};
use bonsaidb_core::internal::boxed;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, SCAN_BUDGET, ServerAction, bonsaidb_resource_name,
};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::AsyncStorage;

use crate::handlers::events;
pub use crate::live::{Live, ResponseFuture};
pub use crate::message::{
    Body, BodyStream, EVENT_STREAM, JOINED, Method, NDJSON, Request, Response, WARNING,
};
pub use crate::problem::Problem;
use crate::query::Query;
use crate::request_context::RequestContext;
pub use crate::request_context::{
    Access, Apis, BodyPart, BodySource, LoggedIn, Logins, ServerStatus,
};
pub use crate::routes::{ROUTES, Route, methods};
pub use crate::tasks::Tasks;
use crate::{live, restriction, routes};

/// The size limit of a request target, and of all headers together.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// The size limit of a request body, in bytes. Commands on the server's machine are exempt.
pub const BODY_BYTES_MAX: usize = 16 << 20;

/// Fails for anonymous clients that may not list databases.
fn check_may_list(storage: &AsyncStorage) -> Result<()> {
    let list = BonsaiAction::Server(ServerAction::ListDatabases);
    match storage.session() {
        Some(session) if session.identity().is_none() => {
            session.check_permission(bonsaidb_resource_name(), &list)
        }
        _ => Ok(()),
    }
}

/// Handles a request with the permissions of `storage`. An error becomes a [`Problem`] response.
#[boxed]
pub async fn respond(storage: &AsyncStorage, access: Access<'_>, request: Request) -> Response {
    match handle(storage, access, &request).await {
        Ok(response) => response,
        Err(problem) => {
            if problem.status == 500 {
                tracing::error!(problem = %problem.detail, "a request has failed");
            }
            for_anonymous(problem, storage, access).into()
        }
    }
}

/// Checks that the route exists and that `storage` has its permission. A server calls this before it reads the body.
///
/// # Errors
///
/// The problem that [`respond`] would return.
pub fn authorize(
    storage: &AsyncStorage,
    access: Access<'_>,
    method: Method,
    target: &str,
) -> Result<(), Problem> {
    let authorized = authorized_route(storage, method, target);
    authorized
        .map(drop)
        .map_err(|problem| for_anonymous(problem, storage, access))
}

/// Returns the database whose documents or key-value entries a request writes.
pub(crate) fn written_database(method: Method, target: &str) -> Option<String> {
    if method == Method::Get {
        return None;
    }
    let (route, params) = routes::find(method, target.split('?').next()?).ok()?;
    let part = route
        .path
        .strip_prefix("/db/{database}/")?
        .split('/')
        .next()?;
    params
        .into_iter()
        .next()
        .filter(|_| matches!(part, "docs" | "kv" | "transaction"))
}

/// Returns whether the body of a request is a file, which a server should stream.
pub(crate) fn is_upload(method: Method, target: &str) -> bool {
    let path = target.split('?').next().unwrap_or_default();
    method == Method::Put && routes::find(method, path).is_ok_and(|(route, _)| route.spec.is_file)
}

/// Returns the handle for the parameter `as_user`.
async fn assume_user(storage: &AsyncStorage, name: &str) -> Result<AsyncStorage, Problem> {
    // A live query is evaluated with its original target, and the assumed session.
    if matches!(
        storage.session().and_then(Session::identity),
        Some(Identity::User { username, .. }) if username == name
    ) {
        return Ok(storage.clone());
    }
    match storage
        .assume_identity(IdentityReference::user(name)?)
        .await
    {
        Err(Error::InvalidCredentials) => Err(Error::UserNotFound.into()),
        Err(denied @ Error::PermissionDenied(_)) => Err(Problem {
            detail: "`as_user` needs `Server.AssumeIdentity`: on `bonsaidb.end_users` for all end \
                     users, or on `bonsaidb.user.ID` for one account"
                .to_owned(),
            ..denied.into()
        }),
        assumed => Ok(assumed?),
    }
}

/// Returns an operator's handle for the write of a command that has opened the folder. Validators then run, as they do when
/// a server executes the command.
#[boxed]
async fn command_operator(storage: &AsyncStorage, request: &Request) -> Option<AsyncStorage> {
    let unlimited = Statement::allow_all_for_any_resource().with(SCAN_BUDGET, u64::MAX);
    let operator = storage.with_effective_permissions(unlimited.into())?;
    let name = written_database(request.method, &request.target)?;
    let database = storage.database_by_name(&name).await.ok()?;
    database.schematic().is_governed().then_some(operator)
}

fn authorized_route(
    storage: &AsyncStorage,
    method: Method,
    target: &str,
) -> Result<(&'static Route, Vec<String>), Problem> {
    if target.len() > HEAD_BYTES_MAX {
        return Err(Problem::new(
            414,
            "target-too-long",
            "the path and the query are limited to 64 KiB",
        ));
    }
    let (route, params) = routes::find(method, target.split('?').next().unwrap_or_default())?;
    if let Some(session) = storage.session() {
        let [database, collection] =
            ["{database}", "{collection}"].map(|name| route.path_param(&params, name));
        route.needs.check(session, database, collection)?;
    }
    Ok((route, params))
}

/// Whether a target is that of a login or a sign-up, which have small bodies and limiters of their own.
pub(crate) fn is_login(target: &str) -> bool {
    target.starts_with("/login") || target.starts_with("/sign-up")
}

/// The limits are the same on every transport.
fn check_sizes(route: &Route, request: &Request) -> Result<(), Problem> {
    let headers = request
        .headers
        .iter()
        .map(|(name, value)| name.len() + value.len() + 1);
    if headers.sum::<usize>() > HEAD_BYTES_MAX {
        return Err(Problem::new(
            431,
            "headers-too-long",
            "the headers are limited to 64 KiB",
        ));
    }
    let limit = if is_login(route.path) {
        HEAD_BYTES_MAX
    } else {
        BODY_BYTES_MAX
    };
    if request.body.len() > limit {
        return Err(Problem::body_too_long(limit));
    }
    Ok(())
}

/// Problems that reveal which databases, collections and views exist.
const REVEALING_KINDS: [&str; 3] = [
    "urn:bonsaidb:database-not-found",
    "urn:bonsaidb:collection-not-found",
    "urn:bonsaidb:view-not-found",
];

/// Hides existing names from anonymous clients, and turns 403 into 401 where they can log in.
fn for_anonymous(problem: Problem, storage: &AsyncStorage, access: Access<'_>) -> Problem {
    let problem = match check_may_list(storage) {
        Err(denied) if REVEALING_KINDS.contains(&&*problem.kind) => denied.into(),
        _ => problem,
    };
    let session = storage.session();
    let is_anonymous = session.is_some_and(|session| session.identity().is_none());
    if !is_anonymous || access.logins.is_none() || problem.kind != "urn:bonsaidb:permission-denied"
    {
        return problem;
    }
    problem.into_login_required()
}

async fn handle(
    storage: &AsyncStorage,
    access: Access<'_>,
    request: &Request,
) -> Result<Response, Problem> {
    let (route, mut params) = authorized_route(storage, request.method, &request.target)?;
    if !access.is_local {
        check_sizes(route, request)?;
    }
    let (_, query) = request.target.split_once('?').unwrap_or_default();
    let mut query = Query::parse(query)?;
    query.check(&route.parameters().map(|one| (one.name, one.is_list())))?;
    route.check_preconditions(request)?;
    match (query.take("name"), params.last_mut()) {
        (Some(name), Some(last)) if last == "-" => *last = name,
        (Some(_), _) => return Err(Problem::invalid("with `name`, the path ends in `/-`")),
        // Clients normalize a path that ends in `/.` to this.
        (None, Some(last)) if last.is_empty() => {
            return Err(Problem::no_such_path(
                "the path ends in `/`: an empty name is written `/-?name=`",
            ));
        }
        (None, _) => {}
    }
    let (assumed, operator);
    let storage = match query.take("as_user") {
        Some(name) => {
            assumed = assume_user(storage, &name).await?;
            authorized_route(&assumed, request.method, &request.target)?;
            &assumed
        }
        None if access.is_local => {
            operator = command_operator(storage, request).await;
            operator.as_ref().unwrap_or(storage)
        }
        None => storage,
    };
    if route.needs.covers_all_scopes() {
        restriction::require_operator(storage).await?;
    }
    let context = RequestContext {
        storage,
        access,
        request,
        params,
    };
    context.check_database()?;
    if request.accepts_events() && request.method == Method::Get && route.path != events::PATH {
        return live::listen(access.live, storage, request, route.path, &context.params).await;
    }
    let response = (route.handle)(context, &mut query).await?;
    // An unused parameter is an error, and is never ignored.
    query.finish()?;
    Ok(response)
}

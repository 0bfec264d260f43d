//! The routing table: a handler for each method and path.

#[cfg(feature = "files")]
mod file_spec;
mod labels;
mod needs;
mod openapi;
mod pattern;
mod route;
mod shape;
mod spec;
#[cfg(feature = "schemars")]
mod typed_paths;

use std::sync::LazyLock;

#[cfg(feature = "files")]
use self::file_spec::{ATTACHMENTS, DOWNLOAD, FILE, FILES, FOLDER, THUMBNAIL, VERSION};
pub use self::labels::RequestLabels;
use self::pattern::Pattern;
pub use self::route::{PATH_PARAMETERS, Route, param_name};
#[allow(clippy::wildcard_imports)] // the routing table uses them
use self::spec::*;
#[cfg(feature = "files")]
use crate::handlers::files::{attachments, plain};
use crate::handlers::{
    calls, databases, documents, end_users, events, example, export, find, groups, kv, login,
    maintenance, modify, permissions, schema, sign_up, status, tasks, tokens, transactions, users,
    views,
};
use crate::message::Method;
use crate::problem::{Problem, Result};
use crate::query::decode;

macro_rules! routes {
    ($(
        $(#[$feature:meta])?
        $method:ident $path:literal $needs:ident $summary:literal => $function:path
        $({ $($field:ident: $value:expr),* $(,)? })?;
    )*) => {
        /// All routes.
        pub const ROUTES: &[Route] = &[$($(#[$feature])? Route {
            method: $method,
            path: $path,
            operation: concat!(stringify!($method), " ", $path),
            summary: $summary,
            needs: needs::$needs,
            spec: RouteSpec { $($($field: $value,)*)? ..DEFAULT_SPEC },
            handle: |context, query| Box::pin($function(context, query)),
        }),*];
    };
}

const GET: Method = Method::Get;
const POST: Method = Method::Post;
const PUT: Method = Method::Put;
const PATCH: Method = Method::Patch;
const DELETE: Method = Method::Delete;

routes! {
    GET "/login" PUBLIC "Get the caller's identity" => login::whoami {
        response: r#"{
            "user?": "ada",
            "id?": 1,
            "end_user?": true,
            "email?": {"..": "ada@example.com"},
            "verified?": true,
            "providers?": ["google"],
            "linked?": ["google"],
            "role?": "clerk",
            "first?": true
        }"#,
    };
    POST "/login" PUBLIC "Log in" => login::log_in {
        query: &[COOKIE],
        body: r#"{"username": "ada", "password": "correct horse"}"#,
        response: LOGGED_IN,
        errors: &[429],
    };
    DELETE "/login" PUBLIC "Log out" => login::log_out;
    POST "/login/first" PUBLIC "Create the first administrator" => login::complete_setup {
        body: r#"{"secret": "secret", "username": "ada", "password": "correct horse"}"#,
        response: LOGGED_IN,
    };
    POST "/login/password" PUBLIC "Change the caller's password" => login::change_password {
        query: &[COOKIE],
        body: r#"{"password": "correct horse", "new": "battery staple"}"#,
        response: LOGGED_IN,
        errors: &[429],
    };
    POST "/login/ticket" PUBLIC "Get a ticket for one request" => login::ticket {
        response: r#"{"ticket": "secret"}"#
    };
    POST "/sign-up" PUBLIC "Create an end user and its profile, and log in" => sign_up::sign_up {
        query: &[COOKIE],
        body: r#"{
            "username": "ada",
            "password": "correct horse",
            "email?": "ada@example.com",
            "profile?": {"..": {}}
        }"#,
        status: 201,
        response: r#"{"id": 1, "user": "ada", "token?": "secret", "must_verify?": true}"#,
        errors: &[404, 409, 429],
    };
    POST "/login/email" PUBLIC
        "Send an end user a link that verifies an address" => sign_up::claim_email
    {
        body: r#"{"username": "ada", "password": "correct horse", "email": "ada@example.com"}"#,
        errors: &[404, 409, 429],
    };
    POST "/login/verify" PUBLIC "Verify an address, with the secret of a link" => sign_up::verify {
        body: LINK_USE, errors: &[404, 409, 429]
    };
    POST "/login/forgot" PUBLIC
        "Send an end user a link that resets the password" => sign_up::request_reset
    {
        body: r#"{"email": "ada@example.com"}"#, errors: &[404, 429]
    };
    POST "/login/reset" PUBLIC "Set a new password, with the secret of a link" => sign_up::reset {
        body: LINK_USE, errors: &[404, 409, 429]
    };
    POST "/login/delete" PUBLIC
        "Delete the caller's account, if it is an end user's" => sign_up::delete_account
    {
        body: r#"{"password?": "correct horse"}"#, errors: &[404, 429]
    };
    GET "/db" LIST_DATABASES "List the databases" => databases::list {
        response: r#"[{"name": "notes", "schema": "private.notes"}]"#
    };
    POST "/db" CREATE_DATABASE
        "Create a database; with `shards`, partitioned into that many shards" => databases::create
    {
        body: r#"{"name": "notes", "schema": "private.notes", "shards?": 1}"#, errors: &[404, 409]
    };
    GET "/db/{database}" DESCRIBE
        "Describe a database: its collections and views" => databases::describe
    {
        query: &[BRIEF], response: DATABASE
    };
    DELETE "/db/{database}" DELETE_DATABASE "Delete a database" => databases::delete {
        query: &[CONFIRM]
    };
    GET "/db/{database}/schema" DESCRIBE
        "Compare a database with the server's types and steps" => schema::show
    {
        query: &[RECORDED], response: SCHEMA
    };
    GET "/db/{database}/example/{collection}" DESCRIBE
        "Get an example of a document, with its required fields" => example::show
    {
        response: DOCUMENT
    };
    GET "/db/{database}/docs/{collection}" LIST
        "List, search, count, group or explain the documents that match a filter" => find::find
    {
        query: &[FILTER, SEARCH, PLAN, RANGE, PAGE, RESULT],
        response: DOCUMENTS,
        returns_ndjson: true,
        errors: &[410],
    };
    POST "/db/{database}/docs/{collection}" ADD
        "Add a document, or one for each line" => documents::add
    {
        query: &[IMPORT],
        headers: &[IDEMPOTENCY_KEY, PREFER],
        body: DOCUMENT,
        accepts_ndjson: true,
        status: 201,
        response: WRITTEN,
        returns_etag: true,
        errors: &[405, 409],
    };
    PATCH "/db/{database}/docs/{collection}" UPDATE
        "Change fields of the documents that match a filter" => modify::patch
    {
        query: &[FILTER, MODIFY, PLAN],
        headers: &[IDEMPOTENCY_KEY], body: FIELDS, response: MODIFIED, errors: &[405, 409]
    };
    DELETE "/db/{database}/docs/{collection}" DELETE
        "Delete the documents that match a filter" => modify::delete
    {
        query: &[FILTER, MODIFY, PLAN],
        headers: &[IDEMPOTENCY_KEY], response: MODIFIED, errors: &[409]
    };
    GET "/db/{database}/docs/{collection}/{id}" GET "Get a document" => documents::get {
        headers: &[IF_CHANGED], response: DOCUMENT, returns_etag: true
    };
    PUT "/db/{database}/docs/{collection}/{id}" PUT "Store a document" => documents::put {
        headers: &[IF_MATCH, IF_NONE_MATCH, IDEMPOTENCY_KEY, PREFER],
        body: DOCUMENT,
        response: WRITTEN,
        returns_etag: true,
        errors: &[405, 409, 412],
    };
    PATCH "/db/{database}/docs/{collection}/{id}" UPDATE
        "Change fields of a document" => documents::patch
    {
        headers: &[IF_MATCH, IDEMPOTENCY_KEY, PREFER],
        body: FIELDS,
        response: WRITTEN,
        returns_etag: true,
        errors: &[405, 409, 412],
    };
    DELETE "/db/{database}/docs/{collection}/{id}" DELETE "Delete a document" => documents::delete {
        headers: &[IF_MATCH, IDEMPOTENCY_KEY],
        errors: &[409, 412]
    };
    #[cfg(feature = "files")]
    GET "/db/{database}/docs/{collection}/{id}/files" GET
        "List the attachments of a document" => attachments::list
    {
        response: ATTACHMENTS
    };
    #[cfg(feature = "files")]
    GET "/db/{database}/docs/{collection}/{id}/files/{file}" GET
        "Download an attachment" => attachments::get {
        query: &[VERSION, THUMBNAIL],
        headers: DOWNLOAD,
        is_file: true,
        errors: &[416, 422],
    };
    #[cfg(feature = "files")]
    PUT "/db/{database}/docs/{collection}/{id}/files/{file}" UPDATE
        "Upload an attachment" => attachments::put
    {
        is_file: true, response: FILE, errors: &[410, 413, 422]
    };
    #[cfg(feature = "files")]
    DELETE "/db/{database}/docs/{collection}/{id}/files/{file}" UPDATE
        "Delete an attachment" => attachments::delete
    {
        errors: &[422]
    };
    #[cfg(feature = "files")]
    GET "/db/{database}/files" QUERY "List files" => plain::list {
        query: &[FOLDER], response: FILES
    };
    #[cfg(feature = "files")]
    GET "/db/{database}/files/{path}" GET "Download a file" => plain::get {
        query: &[VERSION],
        headers: DOWNLOAD,
        is_file: true,
        errors: &[416],
    };
    #[cfg(feature = "files")]
    PUT "/db/{database}/files/{path}" ADD "Upload a file" => plain::put {
        is_file: true, response: FILE
    };
    #[cfg(feature = "files")]
    DELETE "/db/{database}/files/{path}" DELETE "Delete a file" => plain::delete;
    GET "/db/{database}/views/{collection}/{view}" QUERY "Query a view" => views::query {
        query: &[RANGE, PAGE, VIEW_OPTIONS], response: MAPPINGS, returns_ndjson: true
    };
    POST "/db/{database}/transaction" CHANGE "Apply a transaction" => transactions::apply {
        headers: &[IDEMPOTENCY_KEY],
        body: CHANGES,
        response: CHANGE_RESULTS,
        errors: &[405, 409],
    };
    GET "/db/{database}/kv" USE_KV "List keys" => kv::list {
        query: &[KEYS, NAMESPACE],
        response: r#"{"items": [{"..": "greeting"}], "after": {"..": "greeting"}}"#,
    };
    GET "/db/{database}/kv/{key}" USE_KV "Get the value of a key" => kv::get {
        query: &[NAMESPACE], response: r#"{"..": "hello"}"#
    };
    PUT "/db/{database}/kv/{key}" USE_KV "Set the value of a key" => kv::set {
        query: &[NAMESPACE, TIME_TO_LIVE],
        headers: &[IF_NONE_MATCH],
        body: r#"{"..": "hello"}"#,
        errors: &[412],
    };
    POST "/db/{database}/kv/{key}" USE_KV "Increment a key" => kv::add {
        query: &[NAMESPACE], body: "1.5", response: "1.5"
    };
    DELETE "/db/{database}/kv/{key}" USE_KV "Delete a key" => kv::delete {
        query: &[NAMESPACE]
    };
    GET "/db/{database}/export" LIST
        "Stream the documents of all collections, always as NDJSON" => export::dump
    {
        query: &[COLLECTIONS],
        response: r#"{"..": {"id": 42, "rev": "0-9f0c", "doc": {}}}"#,
        returns_ndjson: true,
    };
    POST "/db/{database}/compact" COMPACT "Compact a database" => maintenance::compact;
    GET "/db/{database}/events" FOLLOW "Follow messages and changes" => events::follow {
        query: &[FEED],
        headers: &[LAST_EVENT],
        errors: &[410],
        response: r#"{"..": {"transaction": 7}}"#,
        returns_ndjson: true,
    };
    POST "/db/{database}/topics/{topic}" PUBLISH "Publish a message" => events::publish {
        body: r#"{"..": {"text": "hello"}}"#
    };
    POST "/call/{api}" PUBLIC "Call a custom API" => calls::call {
        body: r#"{"..": {"order": 1}}"#, response: r#"{"..": true}"#
    };
    GET "/users" READ_ACCOUNTS "List staff accounts, with their groups and roles" => users::list {
        response: r#"[{
            "name": "ada",
            "groups": ["readers"],
            "roles": ["clerk"],
            "password": true
        }]"#,
    };
    POST "/users" CREATE_USER "Create a user" => users::create {
        body: r#"{
            "name": "ada",
            "password?": "correct horse",
            "groups?": ["readers"],
            "roles?": ["clerk"]
        }"#,
        status: 201,
        response: r#"{"name": "ada"}"#,
        errors: &[404, 409],
    };
    PATCH "/users/{user}" CHANGE_USER
        "Change a user: each field replaces the current value" => users::change
    {
        body: r#"{
            "name?": "ada",
            "password?": "correct horse",
            "groups?": ["readers"],
            "roles?": ["clerk"]
        }"#,
        errors: &[409],
    };
    DELETE "/users/{user}" DELETE_USER "Delete a user" => users::delete;
    GET "/end-users" LIST_END_USERS "List or search end users" => end_users::list {
        query: &[END_USER_SEARCH], response: END_USERS, errors: &[404]
    };
    PATCH "/end-users/{user}" DELETE_USER "Suspend an end user, or end that" => end_users::change {
        body: r#"{"suspended": true}"#
    };
    DELETE "/end-users/{user}" DELETE_USER
        "Delete an end user and its profile" => end_users::delete
    {
        errors: &[409]
    };
    GET "/groups" READ_ACCOUNTS "List groups, with their permission statements" => groups::list {
        response: r#"[{
            "name": "readers",
            "statements": [{
                "resources": [{"..": "bonsaidb.notes"}],
                "actions": {"|": ["all", ["Database.Document.Get"]]},
                "configuration?": {"..": {}}
            }]
        }]"#,
    };
    PUT "/groups/{group}" CHANGE_ACCOUNTS
        "Create a group, or replace its permission statements" => groups::put
    {
        body: r#"{
            "statements": [{
                "resources": [{"..": "bonsaidb.notes"}],
                "actions": {"|": ["all", ["Database.Document.Get"]]},
                "configuration?": {"..": {}}
            }]
        }"#,
        errors: &[409],
    };
    DELETE "/groups/{group}" CHANGE_ACCOUNTS "Delete a group" => groups::delete;
    GET "/roles" READ_ACCOUNTS "List roles, with their groups" => groups::list_roles {
        response: r#"[{"name": "clerk", "groups": ["readers"]}]"#
    };
    PUT "/roles/{role}" CHANGE_ACCOUNTS "Create a role, or replace its groups" => groups::put_role {
        body: r#"{"groups": ["readers"]}"#, errors: &[409]
    };
    DELETE "/roles/{role}" CHANGE_ACCOUNTS "Delete a role" => groups::delete_role;
    GET "/tokens" READ_ACCOUNTS "List authentication tokens" => tokens::list {
        response: r#"[{
            "id": "7",
            "created": "2031-03-20T04:31:47Z",
            "expires?": "2031-03-21T04:31:48Z",
            "user?": {"..": "ada"},
            "role?": {"..": null}
        }]"#,
    };
    POST "/tokens" CHANGE_ACCOUNTS
        "Create a token for a user or a role. It is not shown again" => tokens::create
    {
        body: r#"{"|": [
            {"user": "ada", "expires_in?": 86400},
            {"role": "clerk", "expires_in?": 86400}
        ]}"#,
        status: 201,
        response: r#"{"id": "7", "token": "bdb_7_secret"}"#,
        errors: &[404],
    };
    DELETE "/tokens/{id}" CHANGE_ACCOUNTS "Delete a token" => tokens::delete;
    GET "/can" READ_ACCOUNTS
        "Check a user's permission, and list the statements that grant it" => permissions::can
    {
        query: &[PERMISSION_CHECK],
        response: r#"{
            "allowed": true,
            "by": [{"group": "readers", "role?": "clerk", "statement": {"..": {}}}]
        }"#,
        errors: &[404],
    };
    GET "/actions" PUBLIC "List the names of actions" => permissions::actions {
        response: r#"["Database.Document.Get"]"#
    };
    GET "/tasks" MAINTAIN "List background tasks and their results" => tasks::list {
        response: TASKS, errors: &[404]
    };
    POST "/tasks" MAINTAIN
        "Start a compaction, verification or backup in the background" => tasks::begin
    {
        body: TASK_REQUEST, status: 202, response: TASK, errors: &[404, 429]
    };
    DELETE "/tasks/{id}" MAINTAIN "Cancel a task, or remove a finished one" => tasks::cancel;
    GET "/openapi.json" PUBLIC "Get the `OpenAPI` 3.1 description" => openapi::describe {
        query: &[TYPES], response: r#"{"..": {}}"#, errors: &[404]
    };
    GET "/status" MONITOR
        "Get the server's status: databases, disk and slow requests" => status::show
    {
        response: STATUS
    };
    GET "/problems" MAINTAIN "Verify all databases, and list the damage" => maintenance::verify {
        response: r#"[{
            "database": "notes",
            "collection": {"..": "notes"},
            "view": {"..": null},
            "detail": "document 42 is damaged"
        }]"#,
    };
    POST "/backup" LIST_DATABASES
        "Make, list, verify or restore backups, or abandon a restore" => maintenance::backup
    {
        body: BACKUP_COMMAND, response: BACKUP_REPORT, errors: &[404, 409]
    };
}

/// Returns the route of a request, and its path parameters.
pub fn find(method: Method, path: &str) -> Result<(&'static Route, Vec<String>)> {
    if let Some((route, pattern)) = matching(path).find(|(route, _)| route.method == method) {
        return Ok((
            route,
            pattern
                .parameters(path)
                .map(decode)
                .collect::<Result<_, _>>()?,
        ));
    }
    let methods = methods(path);
    if methods.is_empty() {
        let detail = format!("the JSON API has nothing at `/api{path}`");
        return Err(Problem::no_such_path(detail));
    }
    let detail = format!("`{path}` takes {methods}");
    Err(Problem::new(405, "method-not-allowed", detail))
}

/// Returns the `Allow` header for a path. It is empty for an unknown path.
pub fn methods(path: &str) -> String {
    let methods = matching(path).filter_map(|(route, _)| route.operation.split(' ').next());
    methods.collect::<Vec<_>>().join(", ")
}

/// Returns the routes of all methods for a path.
fn matching(path: &str) -> impl Iterator<Item = (&'static Route, &'static Pattern)> {
    static PATTERNS: LazyLock<Vec<Pattern>> = LazyLock::new(|| {
        ROUTES
            .iter()
            .map(|route| Pattern::new(route.path))
            .collect()
    });
    let segments = pattern::split(path);
    ROUTES
        .iter()
        .zip(&*PATTERNS)
        .filter(move |(_, pattern)| pattern.matches(&segments))
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use super::*;

    #[test]
    fn paths_lead_to_their_routes() {
        let (route, names) = find(Method::Get, "/db/home/docs/notes/a%2Fb").unwrap();
        assert_eq!(route.summary, "Get a document");
        assert_eq!(names, ["home", "notes", "a/b"]);
        assert_eq!(find(Method::Get, "/nothing").unwrap_err().status, 404);
        let wrong = find(Method::Patch, "/db").unwrap_err();
        assert_eq!(
            (wrong.status, &*wrong.detail),
            (405, "`/db` takes GET, POST")
        );
    }

    #[test]
    fn the_documentation_has_all_routes() {
        let mut table = "| request | what it does |\n|---|---|\n".to_owned();
        for route in ROUTES {
            let method = format!("{:?}", route.method).to_uppercase();
            writeln!(table, "| `{method} {}` | {} |", route.path, route.summary).unwrap();
        }
        let lines = include_str!("routes.md").split_inclusive('\n');
        let documented: String = lines
            .filter(|line| cfg!(feature = "files") || !line.contains("/files"))
            .collect();
        assert!(documented.starts_with(&table), "{table}");
    }
}

//! The startup checks for parts of an application that its users could never reach.

use axum::Router;
use bonsaidb_core::internal::catalog::rules::{Grant, Group};
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::{Error, Result};

/// Fails if a route has a path that the server answers itself.
pub fn check_routes(router: &Router) -> Result<()> {
    let is_reserved = |path: &&str| {
        ["/api", "/admin", "/metrics", "/livez", "/readyz"].contains(path)
            || path.starts_with("/api/")
            || path.starts_with("/admin/")
    };
    // axum lists the paths of a router only in its debug output.
    match format!("{router:?}").split('"').find(is_reserved) {
        Some(path) => Err(Error::invalid_request(format!(
            "the route `{path}` would never be called: the server reserves /api, /admin, \
             /metrics, /livez and /readyz"
        ))),
        None => Ok(()),
    }
}

/// Describes the collections and search indexes that users cannot use.
pub fn schema_warnings(schematic: &Schematic) -> Vec<String> {
    let is_internal = |name: &CollectionName| {
        name.authority == "bonsaidb".into() || schematic.holds_attachments(name)
    };
    let own = schematic.collections().filter(|name| !is_internal(name));
    own.filter_map(|name| warning(schematic, name)).collect()
}

fn warning(schematic: &Schematic, name: &CollectionName) -> Option<String> {
    let Some(rules) = schematic.rules(name) else {
        return Some(format!(
            "`{name}` has no `#[access(..)]`, so by default users can neither read nor write it: \
             add rules, or `#[access(read = nobody)]` if only operators should"
        ));
    };
    let scope = rules.scope.as_ref()?.column.path();
    let within = schematic.search_definition(name)?.within.as_deref();
    let reads_all = |grant: &Grant| matches!(grant.group, Group::Anyone | Group::Users);
    let is_scoped = !rules.read.is_empty() && !rules.read.iter().any(reads_all);
    (is_scoped && rules.is_read_by_scope() && within != Some(scope)).then(|| {
        let scope = DisplayPath(scope);
        format!("users cannot search `{name}`: add `within = {scope}` to `#[search(..)]`")
    })
}

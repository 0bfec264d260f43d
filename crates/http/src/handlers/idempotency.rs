//! The header `Idempotency-Key`. With the caller and the request it gives the token of one transaction, whose result commits with it.

use bonsaidb_core::connection::{AsyncConnection, HasSession, Identity, Session};
use bonsaidb_core::document::{DocumentId, Header, Revision};
use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_local::AsyncDatabase;
use bonsaidb_server::internal::fingerprint;

use super::{Problem, Request, RequestContext, Result};
use crate::lookup::Collection;

const KEY: &str = "idempotency-key";

/// Returns the handle for the transaction of a request.
pub fn handle(context: &RequestContext<'_>, database: &AsyncDatabase) -> AsyncDatabase {
    for_parts(context, database, &[&context.request.body])
}

/// Like [`handle`], with the `parts` of the body that all attempts share.
pub fn for_parts(
    context: &RequestContext<'_>,
    database: &AsyncDatabase,
    parts: &[&[u8]],
) -> AsyncDatabase {
    let request = context.request;
    let Some(key) = request.header(KEY) else {
        return database.clone();
    };
    let caller = match context.storage.session().and_then(Session::identity) {
        Some(Identity::User { id, .. }) => format!("user {id}"),
        Some(Identity::Role { id, .. }) => format!("role {id}"),
        _ => String::new(),
    };
    let head = [
        caller.as_bytes(),
        key.as_bytes(),
        &[request.method as u8],
        request.target.as_bytes(),
    ];
    let hashes: Vec<_> = head
        .iter()
        .chain(parts)
        .flat_map(|part| fingerprint(part).to_be_bytes())
        .collect();
    database.with_token(WriteToken::of_request(fingerprint(hashes).to_be_bytes()))
}

/// Parses a document that will be stored under its natural id, if it has one.
///
/// Only one shard records the token. So with shards, a request with a key fails if a default generates the id.
pub async fn read_document(
    request: &Request,
    database: &AsyncDatabase,
    collection: &Collection,
    json: &[u8],
) -> Result<FromJson> {
    let first = collection.read(json)?;
    if request.header(KEY).is_some()
        && first.id.is_some()
        && database.count_shards().await? > 1
        && collection.read(json)?.id != first.id
    {
        return Err(Problem::invalid(
            "a retry of this request could generate an id of another shard, and write again: send \
             the natural id, or omit `Idempotency-Key`",
        ));
    }
    Ok(first)
}

/// Replaces a failed precondition by a header that no document has, if an earlier attempt may have caused it. The transaction then
/// returns the result of that attempt, or else fails in the same way.
pub fn or_stale(request: &Request, id: &DocumentId, current: Result<Header>) -> Result<Header> {
    match current {
        Err(Problem {
            status: 404 | 409 | 412,
            ..
        }) if request.header(KEY).is_some() => Ok(Header {
            id: id.clone(),
            revision: Revision {
                id: 0,
                sha256: [0xff; 32],
            },
        }),
        current => current,
    }
}

/// Fails if a request that is not one transaction has a key.
pub fn refuse(request: &Request) -> Result<()> {
    request.header(KEY).map_or(Ok(()), |_| {
        Err(Problem::invalid(
            "imports and `non_atomic` changes take no `Idempotency-Key`",
        ))
    })
}

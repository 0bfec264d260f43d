//! The bulk insert into a sharded database: one transaction for each shard. The split is deterministic, so a retry under one
//! idempotency token sends the same transaction to each shard.

use bonsaidb_collections::LiteMap;
use bonsaidb_macros::twin;

use crate::Result;
use crate::request::Request;
use crate::request::write::{Operation, OperationResult, Transaction, Write, shard_of_push};
#[cfg(feature = "async")]
use crate::typed::connection::AsyncConnection;
use crate::typed::connection::Connection;

/// Applies inserts until a transaction fails. Sets the result of each stored one, at its position.
#[twin(optional)]
pub(super) async fn apply_async(
    connection: &impl AsyncConnection,
    inserts: Vec<Operation>,
    results: &mut [Option<OperationResult>],
) -> Result<()> {
    let shards = connection.count_shards().await?;
    let count = inserts
        .iter()
        .filter(|insert| insert.document_id().is_none())
        .count();
    let last = inserts
        .iter()
        .filter_map(|insert| Some(insert.document_id()?.shard(shards)))
        .max();
    let (mut parts, mut pushes) = (LiteMap::<_, (Vec<_>, Transaction)>::new(), 0..count);
    for (insert, result) in inserts.into_iter().zip(results) {
        let shard = match insert.document_id() {
            Some(id) => Some(id.shard(shards)),
            None => pushes
                .next()
                .and_then(|index| shard_of_push(index, count, shards))
                .or(last),
        };
        let (results, transaction) = parts.entry(shard.filter(|_| shards > 1)).or_default();
        results.push(result);
        transaction.push(insert);
    }
    for (shard, (results, transaction)) in parts {
        let applied = if shard.is_some() {
            let request = Request::Write(Write {
                shard,
                ..transaction.into()
            });
            let response = connection.execute_request(request).await?;
            response.into_applied()?.documents
        } else {
            connection.apply_transaction(transaction).await?
        };
        for (result, applied) in results.into_iter().zip(applied) {
            *result = Some(applied);
        }
    }
    Ok(())
}

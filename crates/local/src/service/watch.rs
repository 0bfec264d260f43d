//! The wait of a live query's long poll. It lies above authorization, sharding and routing, which each attempt passes
//! again. An async wait holds no thread.

use std::time::Instant;

use bonsaidb_core::Result;
use bonsaidb_core::circulate::flume::{self, Sender};
use bonsaidb_core::connection::HasSession;
#[cfg(feature = "async")]
use bonsaidb_core::internal::request::AsyncService;
use bonsaidb_core::internal::request::change::WatchRequest;
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_engine::changes::live::{FilterHash, Registration};
use bonsaidb_macros::twin;

use crate::Database;

/// Repeats `request` on `service` without its wait, until the version differs or the time is over.
#[twin(optional)]
pub(super) async fn long_poll_async(
    service: &dyn AsyncService,
    database: &Database,
    shards: &[Database],
    request: &WatchRequest,
) -> Result<Response> {
    let mut request = Box::new(request.clone());
    let deadline = Instant::now().checked_add(std::mem::take(&mut request.wait));
    loop {
        let filter = database
            .as_operator()
            .as_ref()
            .unwrap_or(database)
            .access()
            .watch_key(&request)?;
        let (sender, woken) = flume::bounded(1);
        let _registrations = register(database, shards, filter, &sender);
        let version = u64::try_from(service.call(Request::Watch(request.clone())).await?)?;
        if request.version != Some(version)
            || deadline.is_some_and(|deadline| deadline <= Instant::now())
        {
            return Ok(version.into());
        }
        let jobs = &database.state.options.timers;
        let _timer = deadline.map(|deadline| jobs.timer(deadline, move || _ = sender.try_send(())));
        let _ = woken.recv_async().await;
    }
}

fn register(
    database: &Database,
    shards: &[Database],
    filter: FilterHash,
    sender: &Sender<()>,
) -> Vec<Registration> {
    if database.session().is_some() {
        // A commit there may revoke the permission.
        let admin = database.storage.registry().admin();
        admin.transaction_log.commits.subscribe(sender.clone());
    }
    let all = shards.iter().chain([database]);
    all.map(|part| part.state.live.waiters.register(filter, sender.clone()))
        .collect()
}

/// Opens the shards of a database, if it has any.
#[cfg_attr(
    not(feature = "shards"),
    allow(unused_variables, clippy::unnecessary_wraps)
)]
pub(super) fn open_shards(database: &Database) -> crate::Result<Vec<Database>> {
    #[cfg(feature = "shards")]
    if database.shards() > 1 {
        return (1..=database.shards())
            .map(|number| database.shard(number))
            .collect();
    }
    Ok(Vec::new())
}

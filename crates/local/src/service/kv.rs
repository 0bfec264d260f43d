//! The async execution of key-value requests, which awaits locked keys and back-pressure without a thread.
//!
//! The engine refuses an attempt that would wait for a sync. The request then joins the FIFO queues of its keys, and retries at their
//! head. It does so in a task of its own, so that a future that is not polled blocks no queue.

use std::collections::BTreeSet;

use bonsaidb_core as core;
use bonsaidb_core::circulate::flume;
use bonsaidb_core::internal::request::write::KeyWrite;
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_engine::changes::Topic;
use bonsaidb_engine::sync::WaitPolicy;
use bonsaidb_engine::write::PendingWrite;
use tokio::runtime::{Handle, RuntimeFlavor};

use super::LocalService;
use crate::offload::{key_queue_of, metered_task};
use crate::{Database, Error, Result};

type Submitted = Result<PendingWrite<Response>>;

pub(super) async fn execute(local: &LocalService, mut request: Request) -> core::Result<Response> {
    let Some(runtime) = &local.runtime else {
        return Ok(local.access().execute(request)?);
    };
    // A request that locks keys across a sync must not overtake queued ones, or they could starve.
    let is_empty = |queue: usize| local.state.scheduler.key_queues[queue].try_lock().is_ok();
    let locks_keys = matches!(&request, Request::Write(write) if !write.is_buffered());
    if !locks_keys || queues_of(&request).all(is_empty) {
        request = match attempt(local, request).await? {
            (request, Err(Error::KeyLocked | Error::FlushNeeded)) => request,
            (_, submitted) => return Ok(submitted?.await?),
        };
    }
    // A current-thread runtime runs tasks only while it is driven, and the caller may be on another one.
    let runtime = match Handle::try_current() {
        _ if runtime.runtime_flavor() != RuntimeFlavor::CurrentThread => runtime.clone(),
        Ok(current) => current,
        Err(_) => {
            return Ok(Box::pin(submit_in_order(local.clone(), request))
                .await?
                .await?);
        }
    };
    let queued = runtime.spawn(metered_task(submit_in_order(local.clone(), request)));
    Ok(queued.await.map_err(Error::from)??.await?)
}

async fn submit_in_order(local: LocalService, mut request: Request) -> Submitted {
    let (kv, mut heads) = (&local.state.key_value, Vec::new());
    for queue in queues_of(&request) {
        heads.push(local.state.scheduler.key_queues[queue].lock().await);
    }
    loop {
        let (sender, unlocked) = flume::bounded(1);
        let _waiting = local.state.waiters.register(Topic::KeyLocks, sender);
        let (returned, submitted) = attempt(&local, request).await?;
        match submitted {
            Err(Error::KeyLocked) => _ = unlocked.recv_async().await,
            Err(Error::FlushNeeded) => kv.flush_async().await?,
            submitted => return submitted,
        }
        request = returned;
    }
}

/// Submits a request once, and returns it for a retry.
async fn attempt(local: &LocalService, mut request: Request) -> Result<(Request, Submitted)> {
    let is_short = !matches!(&request, Request::Write(write) if !write.is_single_key());
    let submit = move |database: &Database| {
        let access = database.access().waiting(WaitPolicy::NoSync);
        let submitted = access.submit_kv(&mut request);
        Ok((request, submitted))
    };
    if is_short && !local.state.store.is_replicated() {
        return local.run_short(submit).await;
    }
    Box::pin(local.run(submit)).await
}

/// Returns the queues of a request's keys in ascending order, which prevents deadlock.
fn queues_of(request: &Request) -> impl Iterator<Item = usize> + use<> {
    let mut queues = BTreeSet::new();
    match request {
        Request::Write(write) => {
            let names = write.keys.iter().flat_map(KeyWrite::names);
            queues.extend(names.map(|(namespace, key)| key_queue_of(namespace, key)));
        }
        Request::GetKey(namespace, key) | Request::KeyExpiration(namespace, key) => {
            queues.insert(key_queue_of(namespace.as_deref(), key));
        }
        _ => {}
    }
    queues.into_iter()
}

//! The wait for a change. It lies above authorization, sharding and routing, which each attempt passes again, and it follows a
//! database that a restore replaces. An async wait holds no thread.

use std::time::{Duration, Instant};

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::Result;
use bonsaidb_core::circulate::flume::{self, Sender};
use bonsaidb_core::connection::HasSession;
use bonsaidb_core::internal::request::Response;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest, Subject};
use bonsaidb_engine::changes::{Registration, Topic};
use bonsaidb_macros::twin;

#[cfg(feature = "async")]
use super::LocalService;
use crate::Database;

/// The interval at which a long poll looks for the database that a restore is bringing.
const RESTORE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The registrations of one attempt, and the handles that keep their databases open.
type Waiting = (Vec<Registration>, Vec<Database>);

/// Repeats `request` without its wait, until the position differs or the time is over.
#[twin(optional)]
pub(crate) async fn long_poll_async(
    #[only(blocking)] handle: &Database,
    #[only(async)] handle: &LocalService,
    mut request: ChangeRequest,
) -> Result<Response> {
    let database: &Database = handle;
    let deadline = Instant::now().checked_add(std::mem::take(&mut request.wait));
    loop {
        let (sender, woken) = flume::bounded(1);
        let attempt = attempt_async(handle, &request, &sender).await;
        let is_over = deadline.is_some_and(|deadline| deadline <= Instant::now());
        let (due, _waiting) = match attempt {
            Ok((change, _)) if is_over || change.differs_from(request.after) => {
                return Ok(change.into());
            }
            Ok((_, waiting)) => (deadline, waiting),
            Err(error) if !database.has_met_restore(&error) => return Err(error),
            Err(error) if is_over => {
                let unchanged = request.after.map(|position| Change::at(position).into());
                return unchanged.ok_or_else(|| database.explain(error));
            }
            Err(_) => {
                let retry = Instant::now() + RESTORE_POLL_INTERVAL;
                (
                    Some(deadline.unwrap_or(retry).min(retry)),
                    Waiting::default(),
                )
            }
        };
        let timers = &database.state.options.timers;
        let _timer = due.map(|due| timers.timer(due, move || _ = sender.try_send(())));
        let _ = woken.recv_async().await;
    }
}

/// Registers `sender` with the present database of a handle, and then executes the request there.
fn attempt(
    handle: &Database,
    request: &ChangeRequest,
    sender: &Sender<()>,
) -> Result<(Change, Waiting)> {
    let database = handle.latest()?;
    let waiting = register(&database, open_shards(&database)?, &request.subject, sender)?;
    Ok((
        database.execute(request.clone().into())?.try_into()?,
        waiting,
    ))
}

#[cfg(feature = "async")]
async fn attempt_async(
    handle: &LocalService,
    request: &ChangeRequest,
    sender: &Sender<()>,
) -> Result<(Change, Waiting)> {
    let service = handle.clone().into_latest().await?;
    let shards = match service.shards() {
        1 => Vec::new(),
        _ => service.run_for_watch(open_shards).await?,
    };
    let waiting = register(&service, shards, &request.subject, sender)?;
    let response = super::Stack(&service)
        .execute(request.clone().into())
        .await?;
    Ok((response.try_into()?, waiting))
}

fn register(
    database: &Database,
    mut parts: Vec<Database>,
    subject: &Subject,
    sender: &Sender<()>,
) -> Result<Waiting> {
    let operator = database.as_operator();
    let topic = operator
        .as_ref()
        .unwrap_or(database)
        .access()
        .topic(subject)?;
    parts.push(database.clone());
    let register = |part: &Database| part.state.waiters.register(topic, sender.clone());
    let mut registrations = parts.iter().map(register).collect_vec();
    if database.session().is_some() {
        // A commit there may revoke the permission.
        let admin = database.storage.registry().admin();
        registrations.push(admin.waiters.register(Topic::Commits, sender.clone()));
    }
    Ok((registrations, parts))
}

/// Opens the shards of a database, if it has any.
#[cfg_attr(
    not(feature = "shards"),
    allow(unused_variables, clippy::unnecessary_wraps)
)]
fn open_shards(database: &Database) -> crate::Result<Vec<Database>> {
    #[cfg(feature = "shards")]
    if database.shards() > 1 {
        return (1..=database.shards())
            .map(|number| database.shard(number))
            .collect();
    }
    Ok(Vec::new())
}

//! Background tasks that outlive their request: compaction, verification, backups.
//!
//! Each runs on its own thread, with the permissions of the client that started it.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Instant;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{
    AsyncLowLevelConnection, AsyncStorageConnection, Connection, HasSchema, Range,
};
use bonsaidb_local::{self as local, AsyncStorage, ProgressTracker};
use bonsaidb_maintenance::BackupCommand;
use bonsaidb_server::internal::lock;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::runtime::Handle;

use crate::lookup::short_name;
use crate::message::non_null;
use crate::problem::{Problem, Result};

/// The maximum number of running tasks.
const RUNNING_MAX: usize = 4;
/// The number of finished tasks that are retained.
const FINISHED_MAX: usize = 50;
/// The maximum number of problems that a task reports.
const PROBLEMS_MAX: usize = 100;

/// The tasks of a server, for all clients. Dropping this cancels the running ones.
#[derive(Debug, Default)]
pub struct Tasks {
    /// The location of the scheduled backups, for requests that name no path.
    pub(crate) backups: OnceLock<PathBuf>,
    /// Whether those backups have only this node's databases.
    pub(crate) is_this_node_only: AtomicBool,
    list: Mutex<TaskList>,
}

#[derive(Debug, Default)]
struct TaskList {
    /// The id of the newest task.
    last: u64,
    /// Oldest first.
    tasks: VecDeque<Arc<Task>>,
}

impl Tasks {
    /// Sets the location of the scheduled backups, for requests that name no path.
    pub fn set_backup_location(&self, folder: PathBuf) {
        // The first call wins.
        let _ = self.backups.set(folder);
    }

    /// Describes the tasks, newest first.
    pub(crate) fn list(&self) -> Vec<Value> {
        let tasks = lock(&self.list).tasks.clone();
        tasks.iter().rev().map(|task| task.json()).collect()
    }

    /// Starts a task with the permissions of `storage`, and describes it.
    pub(crate) fn start(&self, storage: &AsyncStorage, request: TaskRequest) -> Result<Value> {
        let copies_all = request.path.is_some();
        let task = self.add(request)?;
        let (handle, runtime) = (storage.clone(), Handle::current());
        let running = Arc::clone(&task);
        let backup = match task.request.path.clone() {
            Some(folder) => BackupCommand::Path { folder },
            None => BackupCommand::Add {
                folder: self.backups.get().cloned().unwrap_or_default(),
                keep: None,
                this_node: self.is_this_node_only.load(Ordering::Relaxed),
            },
        };
        // A blocking task of the runtime would delay the exit of the process.
        let thread = thread::Builder::new().name("task".to_owned());
        let spawned = thread.spawn(move || running.run(&handle, &runtime, &backup));
        if let Err(error) = spawned {
            lock(&self.list).tasks.retain(|one| one.id != task.id);
            return Err(Error::internal(error).into());
        }
        if copies_all {
            let (storage, task) = (storage.clone(), Arc::clone(&task));
            tokio::spawn(async move {
                if let Ok(count) = count_documents(&storage).await {
                    let _ = task.total.set(count);
                }
            });
        }
        Ok(task.json())
    }

    pub(crate) fn cancel(&self, id: &str) -> Result<()> {
        let mut list = lock(&self.list);
        let index = list.tasks.iter().position(|task| task.id.to_string() == id);
        let Some(index) = index else {
            let detail = format!("there is no task `{id}`");
            return Err(Problem::new(404, "task-not-found", detail));
        };
        if list.tasks[index].ended.get().is_some() {
            list.tasks.remove(index);
        } else {
            list.tasks[index].tracker.cancel();
        }
        Ok(())
    }

    /// Registers a task, unless too many are running.
    fn add(&self, request: TaskRequest) -> Result<Arc<Task>> {
        let mut list = lock(&self.list);
        let is_finished = |task: &Arc<Task>| task.ended.get().is_some();
        let running = list.tasks.iter().filter(|task| !is_finished(task));
        if running.count() >= RUNNING_MAX {
            let detail = format!("{RUNNING_MAX} tasks are running: wait for one, or cancel it");
            return Err(Problem::new(429, "too-many-tasks", detail));
        }
        if list.tasks.len() >= RUNNING_MAX + FINISHED_MAX {
            let oldest = list.tasks.iter().position(is_finished);
            oldest.and_then(|oldest| list.tasks.remove(oldest));
        }
        list.last += 1;
        let task = Arc::new(Task {
            id: list.last,
            request,
            started: Instant::now(),
            total: OnceLock::new(),
            tracker: ProgressTracker::default(),
            ended: OnceLock::new(),
        });
        list.tasks.push_back(Arc::clone(&task));
        Ok(task)
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        for task in &lock(&self.list).tasks {
            task.tracker.cancel();
        }
    }
}

/// The request for a task.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TaskRequest {
    pub name: Kind,
    /// The database to process, or `None` for all. A backup always covers all.
    #[serde(default, deserialize_with = "non_null")]
    pub database: Option<String>,
    /// The destination of a backup, which is then plain, and replaces the last such one.
    #[serde(default, deserialize_with = "non_null")]
    pub path: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Compact,
    Verify,
    Backup,
}

#[derive(Debug)]
struct Task {
    id: u64,
    request: TaskRequest,
    started: Instant,
    /// The number of documents to copy, once it is counted.
    total: OnceLock<u64>,
    tracker: ProgressTracker,
    ended: OnceLock<TaskResult>,
}

/// The result of a finished task.
#[derive(Debug)]
struct TaskResult {
    seconds: u64,
    outcome: Result<Vec<local::Problem>, local::Error>,
}

impl Task {
    fn run(&self, storage: &AsyncStorage, runtime: &Handle, backup: &BackupCommand) {
        let work = || match self.request.name {
            Kind::Backup => backup.run(storage.as_blocking()).map(|_| Vec::new()),
            kind => self.maintain_databases(kind, storage, runtime),
        };
        // It runs view functions, which may panic.
        let outcome = catch_unwind(AssertUnwindSafe(|| self.tracker.during(work)));
        let outcome = outcome.unwrap_or_else(|_| Err(Error::internal("the task panicked").into()));
        let seconds = self.started.elapsed().as_secs();
        if let Err(error) = &outcome
            && !self.tracker.is_cancelled()
        {
            tracing::error!(task = ?self.request.name, %error, "a task has failed");
        }
        // This is the only place where it is set.
        let _ = self.ended.set(TaskResult { seconds, outcome });
    }

    fn maintain_databases(
        &self,
        kind: Kind,
        storage: &AsyncStorage,
        runtime: &Handle,
    ) -> Result<Vec<local::Problem>, local::Error> {
        let names = match &self.request.database {
            Some(name) => vec![name.clone()],
            None if kind == Kind::Verify => return storage.as_blocking().verify(),
            None => {
                let databases = runtime.block_on(storage.list_databases())?;
                databases
                    .into_iter()
                    .map(|database| database.name)
                    .collect()
            }
        };
        let mut problems = Vec::new();
        for name in names {
            let database = runtime.block_on(storage.database_by_name(&name))?;
            match kind {
                Kind::Verify => problems.extend(database.as_blocking().verify()?),
                _ => Connection::compact(database.as_blocking())?,
            }
        }
        Ok(problems)
    }

    fn json(&self) -> Value {
        let ended = self.ended.get();
        let (state, detail) = match ended.map(|ended| &ended.outcome) {
            None => ("running", self.position()),
            Some(Ok(_)) => ("done", None),
            Some(Err(_)) if self.tracker.is_cancelled() => ("cancelled", self.position()),
            Some(Err(error)) => ("failed", Some(error.to_string())),
        };
        let progress = if state == "done" {
            Some(1.0)
        } else {
            self.progress()
        };
        let seconds = ended.map_or_else(|| self.started.elapsed().as_secs(), |ended| ended.seconds);
        let mut json = json!({
            "id": self.id.to_string(),
            "name": self.request.name,
            "state": state,
            "progress": progress,
            "seconds": seconds,
        });
        if let Some(database) = &self.request.database {
            json["database"] = json!(database);
        }
        if let Some(detail) = detail {
            json["detail"] = json!(detail);
        }
        if let (Kind::Verify, Some(Ok(problems))) = (self.request.name, ended.map(|e| &e.outcome)) {
            let listed = problems.iter().take(PROBLEMS_MAX).map(problem_json);
            json["problems"] = listed.collect();
        }
        json
    }

    /// Describes the current position.
    fn position(&self) -> Option<String> {
        let position = self.tracker.position();
        let what = match self.request.name {
            Kind::Backup => "documents and keys copied",
            Kind::Compact => "rows copied",
            Kind::Verify => "rows read",
        };
        let (database, count) = (position.database, position.count);
        (!database.is_empty()).then(|| format!("{database}: {count} {what}"))
    }

    /// Returns the completed fraction, if the total is known. The total excludes key-value entries.
    fn progress(&self) -> Option<f64> {
        let position = self.tracker.position();
        let total = *self.total.get().filter(|total| **total > 0)?;
        #[allow(clippy::cast_precision_loss)] // two digits of it are shown
        let part = (position.count_before + position.count) as f64 / total as f64;
        Some(part.min(0.99))
    }
}

/// Returns the number of documents.
async fn count_documents(storage: &AsyncStorage) -> Result<u64, Error> {
    let mut count = 0;
    for database in storage.list_databases().await? {
        let database = storage.database_by_name(&database.name).await?;
        for collection in database.schematic().collections() {
            let documents = database.count_from_collection(Range::default(), collection);
            count += documents.await?;
        }
    }
    Ok(count)
}

/// Converts a finding of the verification to JSON.
pub fn problem_json(problem: &local::Problem) -> Value {
    json!({
        "database": problem.database,
        "collection": problem.collection.as_ref().map(short_name),
        "view": problem.view.as_ref().map(ToString::to_string),
        "detail": problem.detail,
    })
}

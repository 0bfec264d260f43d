//! The test fixture of the conformance suite, implemented once per kind of connection.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::connection::{
    AsyncConnection, AsyncStorageConnection, Connection, StorageConnection,
};
use bonsaidb_core::keyvalue::{AsyncKeyValue, KeyValue};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::pubsub::{AsyncPubSub, PubSub};
use bonsaidb_core::schema::{Schema, SerializedCollection};
use bonsaidb_macros::twin;
#[cfg(not(target_family = "wasm"))]
use tokio::spawn;

use super::schema::{Album, Basic, Evolved, Evolving, Folder, Issue, Keys, Label, Note, Other};

/// A fixture that provides one storage.
///
/// @async The blocking twin is [`Fixture`].
/// @blocking The asynchronous twin is [`AsyncFixture`].
#[twin]
#[async_trait]
pub trait AsyncFixture: Send + Sync + 'static {
    /// The connections to the storage.
    type Storage: AsyncStorageConnection<Database = Self::Database, Authenticated = Self::Storage>
        + Clone
        + 'static;
    /// The connections to its databases.
    type Database: AsyncConnection<Storage = Self::Storage>
        + AsyncKeyValue
        + AsyncPubSub
        + Clone
        + Unpin
        + 'static;

    /// Opens the storage. Only the behaviours of [`durability!`](crate::durability) call it again, after dropping all
    /// handles, and expect the same data. A fixture that behaviours [share](crate::conformance) is opened once by each,
    /// and must be empty each time.
    async fn open(&self, schemas: Schemas) -> Self::Storage;

    /// Returns whether the storage is remote. A client checks no schema when it opens a database, and knows no
    /// permissions before it logs in.
    fn is_remote(&self) -> bool {
        false
    }

    /// Returns a handle to `storage` with exactly these permissions.
    async fn restricted(&self, storage: &Self::Storage, permissions: Permissions) -> Self::Storage;
}

/// The set of schemas that a storage is opened with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schemas {
    /// [`Basic`], [`Keys`], [`Other`], [`Album`], [`Folder`], [`Issue`], [`Label`] and [`Evolving`].
    Current,
    /// The same, but [`Evolved`] in the place of [`Evolving`].
    Later,
}

impl Schemas {
    /// Registers the schemas with `registry`.
    pub fn register<R: Registry>(self, registry: R) -> R {
        let registry = registry.with::<Basic>().with::<Keys>().with::<Issue>();
        let registry = registry.with::<Other>().with::<Album>().with::<Folder>();
        let registry = registry.with::<Label>();
        match self {
            Self::Current => registry.with::<Evolving>(),
            Self::Later => registry.with::<Evolved>(),
        }
    }
}

/// A configuration that accepts schemas before a storage is opened.
pub trait Registry {
    /// Registers `S`.
    #[must_use]
    fn with<S: Schema>(self) -> Self;
}

/// Returns a new database with the schema [`Basic`].
#[twin]
pub(crate) async fn basic_async<F: AsyncFixture>(fixture: &F) -> F::Database {
    let storage = fixture.open(Schemas::Current).await;
    storage
        .create_database::<Basic>("basic", false)
        .await
        .unwrap()
}

/// Returns a new database with the schema [`Keys`].
#[twin]
pub(crate) async fn keys_async<F: AsyncFixture>(fixture: &F) -> F::Database {
    let storage = fixture.open(Schemas::Current).await;
    storage
        .create_database::<Keys>("keys", false)
        .await
        .unwrap()
}

/// Returns a new database with four notes: `a` and `b` on the first, `b` on the second, `c` and `ab` on the third, nothing on
/// the fourth.
#[twin]
pub(crate) async fn tagged_notes_async<F: AsyncFixture>(fixture: &F) -> F::Database {
    let db = basic_async(fixture).await;
    let notes = [
        Note::new("one").tagged(&["a", "b"]).rated(3),
        Note::new("two").tagged(&["b"]).rated(-1),
        Note::new("three").tagged(&["c", "ab"]).rated(2),
        Note::new("four").rated(0),
    ];
    Note::push_all_async(notes, &db).await.unwrap();
    db
}

/// Runs `work` concurrently on a task for each number below `count`, and returns the results in that order.
pub(crate) async fn concurrently_async<D, T, Work, Running>(
    count: u32,
    on: &D,
    work: Work,
) -> Vec<T>
where
    D: Clone,
    T: Send + 'static,
    Work: Fn(D, u32) -> Running,
    Running: Future<Output = T> + Send + 'static,
{
    let tasks: Vec<_> = (0..count)
        .map(|number| spawn(work(on.clone(), number)))
        .collect();
    let mut results = Vec::new();
    for task in tasks {
        results.push(task.await.unwrap());
    }
    results
}

/// Runs `work` as a task of the browser's event loop, and returns the receiver of its result.
#[cfg(target_family = "wasm")]
fn spawn<T: 'static>(work: impl Future<Output = T> + 'static) -> tokio::sync::oneshot::Receiver<T> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    bonsaidb_wire::runtime::Handle.spawn(async move { sender.send(work.await) });
    receiver
}

/// Runs `work` concurrently on a thread for each number below `count`, and returns the results in that order.
pub(crate) fn concurrently<D, T, Work>(count: u32, on: &D, work: Work) -> Vec<T>
where
    D: Clone + Send,
    T: Send,
    Work: Fn(D, u32) -> T + Sync,
{
    std::thread::scope(|scope| {
        let work = &work;
        let threads: Vec<_> = (0..count)
            .map(|number| {
                let on = on.clone();
                scope.spawn(move || work(on, number))
            })
            .collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap())
            .collect()
    })
}

/// Returns whether `work` succeeds. It may fail, or panic.
#[cfg(not(target_family = "wasm"))]
pub(crate) async fn succeeds_async<T: Send + 'static, E: Send + 'static>(
    work: impl Future<Output = Result<T, E>> + Send + 'static,
) -> bool {
    matches!(tokio::spawn(work).await, Ok(Ok(_)))
}

/// The form for browsers, where a panic aborts. Only the server runs code that panics.
#[cfg(target_family = "wasm")]
pub(crate) async fn succeeds_async<T: Send + 'static, E: Send + 'static>(
    work: impl Future<Output = Result<T, E>> + Send + 'static,
) -> bool {
    work.await.is_ok()
}

/// Returns whether `work` succeeds. It may fail, or panic.
pub(crate) fn succeeds<T, E>(work: impl FnOnce() -> Result<T, E>) -> bool {
    matches!(catch_unwind(AssertUnwindSafe(work)), Ok(Ok(_)))
}

/// The duration of [`pause`].
const PAUSE: Duration = Duration::from_millis(5);

/// Waits for a moment.
pub(crate) async fn pause_async() {
    #[cfg(not(target_family = "wasm"))]
    std::thread::sleep(PAUSE);
    #[cfg(target_family = "wasm")]
    bonsaidb_wire::runtime::sleep(PAUSE).await;
}

/// Waits for a moment.
pub(crate) fn pause() {
    std::thread::sleep(PAUSE);
}

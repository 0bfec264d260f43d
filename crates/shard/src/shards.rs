//! [`Shards`]: the trait through which the sharding layer opens and calls the partitions of a database, wherever they
//! are hosted.

use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::{Arc, LazyLock, mpsc};
use std::thread;

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{AsyncService, Request, Response, block_on};
use bonsaidb_core::schema::Schematic;
use bonsaidb_engine::parallel;
use futures_util::future::{join_all, maybe_done};

/// The most responses with groups that are held at once. Each may be as large as the result.
const GROUPED_RESPONSES_MAX: u16 = 16;
/// The most threads of one request of a blocking caller, including its own.
const THREADS_MAX: usize = 8;

/// The parts of a sharded database, for the duration of one request.
#[async_trait]
pub trait Shards: Send + Sync {
    /// Returns the name of the database.
    fn name(&self) -> &str;

    /// Returns the number of shards, at least 2.
    fn count(&self) -> u16;

    /// Returns the number of shards that a request may use at once, at least 1.
    fn concurrency(&self) -> u16;

    /// Whether a request starts threads for its shards, and blocks until they end.
    fn uses_threads(&self) -> bool {
        false
    }

    /// Returns the schema.
    fn schematic(&self) -> &Arc<Schematic>;

    /// Returns the idempotency token of the request.
    fn token(&self) -> Option<WriteToken>;

    /// Opens a shard, from 1 to `count`, or part 0.
    async fn open(&self, number: u16) -> Result<Box<dyn AsyncService>>;

    /// Runs `work` on a thread that may block.
    async fn offload(&self, work: Box<dyn FnOnce() + Send>) -> Result<()>;
}

impl dyn Shards + '_ {
    pub(crate) async fn call(&self, number: u16, request: Request) -> Result<Response> {
        self.open(number).await?.call(request).await
    }

    /// Returns the numbers of all shards.
    pub(crate) fn all(&self) -> RangeInclusive<u16> {
        1..=self.count()
    }

    /// Splits the shards into the batches in which they are asked for groups.
    pub(crate) fn batches(&self) -> Vec<RangeInclusive<u16>> {
        let firsts = self.all().step_by(GROUPED_RESPONSES_MAX.into());
        firsts
            .map(|first| first..=self.count().min(first + GROUPED_RESPONSES_MAX - 1))
            .collect()
    }

    /// Runs one future for each shard concurrently. Returns their outputs in order, or the first error in that order.
    /// It cancels none, so no work outlasts the request.
    pub(crate) async fn gather<T: Send>(
        &self,
        calls: Vec<impl Future<Output = Result<T>> + Send>,
    ) -> Result<Vec<T>> {
        let mut calls: Vec<_> = calls.into_iter().map(Box::pin).map(maybe_done).collect();
        let mut outputs = Vec::new();
        for batch in calls.chunks_mut(self.concurrency().into()) {
            if self.uses_threads() {
                run_on_threads(batch.iter_mut().map(|call| call as _).collect());
            }
            join_all(&mut *batch).await;
            for call in batch {
                outputs.extend(Pin::new(call).take_output().transpose()?);
            }
        }
        Ok(outputs)
    }

    /// Sends a request to each of these shards concurrently.
    pub(crate) async fn scatter(
        &self,
        numbers: RangeInclusive<u16>,
        request: impl Fn(u16) -> Request,
    ) -> Result<Vec<Response>> {
        let calls = numbers
            .map(|number| self.call(number, request(number)))
            .collect();
        self.gather(calls).await
    }

    /// Offloads work that calls the program's code, such as `reduce`.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (sender, result) = mpsc::channel();
        self.offload(Box::new(move || drop(sender.send(work()))))
            .await?;
        result
            .try_recv()
            .map_err(|_| bonsaidb_engine::Error::InternalCommunication)?
    }
}

/// Divides calls among this thread and others.
fn run_on_threads(mut calls: Vec<&mut (dyn Future<Output = ()> + Send + Unpin)>) {
    static CORES: LazyLock<usize> =
        LazyLock::new(|| thread::available_parallelism().map_or(1, usize::from));
    let length = calls.len().div_ceil(CORES.clamp(2, THREADS_MAX));
    parallel::map(calls.chunks_mut(length), |share| {
        block_on(join_all(share));
    });
}

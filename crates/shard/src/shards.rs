//! [`Shards`]: the trait through which the sharding layer opens and calls the partitions of a database, wherever they
//! are hosted.

use std::sync::{Arc, mpsc};

use async_trait::async_trait;
use bonsaidb_core::Result;
use bonsaidb_core::request::{AsyncService, Request, Response};
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::transaction::WriteToken;

/// The parts of a sharded database, for the duration of one request.
#[async_trait]
pub trait Shards: Send + Sync {
    /// Returns the name of the database.
    fn name(&self) -> &str;

    /// Returns the number of shards, at least 2.
    fn count(&self) -> u16;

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

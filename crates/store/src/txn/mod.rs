//! Transactions with optimistic concurrency control: execution, validation and the commit pipeline.

mod commit_queue;
mod draft;
mod lease;
mod pipeline;
mod plan;
mod quorum;
mod read_set;

pub(crate) use self::commit_queue::CommitQueueEntry;
pub(crate) use self::draft::{CatalogChange, Draft, Kind};
pub(crate) use self::lease::{Attempts, Leases};
pub(crate) use self::pipeline::{Admission, Head, Limits, Pipeline, Stop};
pub use self::plan::Plan;
pub(crate) use self::quorum::Quorum;

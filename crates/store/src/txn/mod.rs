//! Transactions with optimistic concurrency control: execution, validation and the commit pipeline.

mod commit_queue;
pub mod counters;
mod draft;
mod lease;
mod pipeline;
mod plan;
mod priority;
mod quorum;
mod read_set;
mod timeline;

pub(crate) use self::commit_queue::CommitQueueEntry;
pub(crate) use self::draft::{CatalogChange, Draft, WriteKind};
pub(crate) use self::lease::{Attempts, LeasePolicy, Leases};
pub(crate) use self::pipeline::{Admission, Limits, Pipeline, ReadView, StopReason};
pub use self::plan::Plan;
pub(crate) use self::priority::Priorities;
pub use self::priority::Priority;
pub(crate) use self::quorum::Quorum;

//! [`Submission`]: a write with the arguments that the layers add to it, and that no client can set.

use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::write::{Target, Write, WriteToken};
use bonsaidb_core::transaction::Command;

use super::{Restored, StepCommit};
use crate::sync::WaitPolicy;

/// One write on its way to the planner. Its [form](Write::check_form) is valid, except that a view deletion has the operations that
/// it has selected.
#[derive(Clone, Copy, Debug)]
pub struct Submission<'a> {
    /// The request.
    pub write: &'a Write,
    /// The idempotency token.
    pub token: Option<&'a WriteToken>,
    /// The types of the writer, unless they are those of this program.
    pub caller: Option<&'a CallerTypes>,
    /// The revisions and id counters, if the write is part of a restore.
    pub restored: Option<&'a Restored>,
    /// The record of a step, if the write is part of one.
    pub step: Option<&'a StepCommit>,
    /// Set if an end user writes.
    pub quota: Option<&'a crate::usage::Quota>,
    /// Set if a background task writes.
    #[cfg(feature = "replication")]
    pub fencing_token: Option<&'a super::FencingToken>,
    /// The waits that planning may incur.
    pub wait: WaitPolicy,
}

impl<'a> Submission<'a> {
    /// Returns the submission that has no token, and may block.
    #[inline]
    pub const fn new(write: &'a Write) -> Self {
        Self {
            write,
            token: None,
            caller: None,
            restored: None,
            step: None,
            quota: None,
            #[cfg(feature = "replication")]
            fencing_token: None,
            wait: WaitPolicy::Block,
        }
    }

    /// Whether its outcome is recorded under its token. A read-only write is idempotent anyway, and a record would let a reader commit.
    pub fn needs_outcome(&self) -> bool {
        self.restored.is_some() || !self.is_read_only()
    }

    pub(super) fn is_read_only(&self) -> bool {
        let write = self.write;
        let mut documents = write.operations.iter();
        let mut keys = write.keys.iter().flat_map(|keys| &keys.operations);
        write.dry_run
            || documents.all(|one| match &one.command {
                Command::Check { .. } => true,
                Command::Modify(modification) => {
                    matches!(&modification.target, Target::Ids(ids, _) if ids.is_empty())
                }
                _ => false,
            }) && keys.all(|operation| operation.command.is_read())
                && write.id_counters.is_empty()
    }
}

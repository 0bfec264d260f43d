//! The answer to a reader of [changes](crate::changes), and the topic under which it waits for the next.

use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::request::change::{Change, ChangeRequest, Matching, Subject};

use super::Access;
use crate::Result;
use crate::changes::{FilterHash, Topic};

impl Access<'_> {
    /// Returns the current position of a subject. The caller does the waiting.
    pub(super) fn change(&self, request: &ChangeRequest) -> Result<Change> {
        let (engine, log) = (self.engine, &self.engine.transaction_log);
        Ok(Change::at(match &request.subject {
            Subject::Transactions { collection, limit } => {
                let (snapshot, after) = (engine.store.snapshot()?, request.after.unwrap_or(0));
                return log.after(&snapshot, after, collection.as_ref(), *limit);
            }
            Subject::Database => log.newest(&engine.store.snapshot()?),
            Subject::Documents(_) | Subject::Including(..) => {
                let topic = self.topic(&request.subject)?;
                sum_of_versions(&request.subject, &|documents| {
                    (engine.live).poll(&engine.newest(), documents, topic, &Filter::TRUE)
                })?
            }
            Subject::Keys => engine.key_value.version()?,
        }))
    }

    /// Returns the topic under which the caller waits for a subject. Under access rules, each user has its own for a filter.
    pub fn topic(&self, subject: &Subject) -> Result<Topic> {
        Ok(match subject {
            Subject::Keys if !self.engine.store.is_replicated() => Topic::Keys,
            Subject::Database | Subject::Transactions { .. } | Subject::Keys => Topic::Commits,
            Subject::Documents(documents) | Subject::Including(documents, _) => {
                let filter = FilterHash::of(documents)?;
                #[cfg(feature = "access")]
                if let Some(user) = self.restricted_actor().and_then(|actor| actor.user()) {
                    return Ok(Topic::Filter(filter.of_user(user)));
                }
                Topic::Filter(filter)
            }
        })
    }
}

/// Subscribes to each set of documents in a subject. The sum of their random versions changes with each of them.
pub(super) fn sum_of_versions(
    subject: &Subject,
    poll: &dyn Fn(&Matching) -> Result<u64>,
) -> Result<u64> {
    match subject {
        Subject::Documents(documents) => poll(documents),
        Subject::Including(documents, includes) => (documents.targets(includes))
            .try_fold(poll(documents)?, |sum, target| {
                Ok(sum.wrapping_add(poll(&target)?))
            }),
        _ => Err(crate::Error::InternalCommunication),
    }
}

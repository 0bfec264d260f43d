//! The fence that refuses the writes of a background task after a later cluster leader has started its own instance.
//!
//! A replicated row holds the greatest fencing token of any write. Only writes with a token read it.

use std::cmp::Ordering;

use bonsaidb_core as core;
use bonsaidb_store::Plan;
use serde::{Deserialize, Serialize};

use super::Submission;
use crate::Result;
use crate::context::Context;

/// The key in the meta table.
const KEY: &[u8] = b"task-fence";

/// The identity of one leadership of a cluster. A later one has a greater token. The default is that of a single server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingToken {
    /// The number and the source node of the last forced failover.
    pub epoch: (u32, u64),
    /// The Raft term of `_admin`.
    pub term: u64,
}

/// Raises the fence to the token of a write, if it has one. Fails if the fence is higher.
#[inline(never)]
pub(super) fn plan(
    plan: &mut Plan<'_>,
    context: &Context,
    submission: &Submission<'_>,
) -> Result<()> {
    let Some(&FencingToken { epoch, term }) = submission.fencing_token else {
        return Ok(());
    };
    let own = [epoch.0.into(), epoch.1, term]
        .map(u64::to_be_bytes)
        .concat();
    match plan
        .get_guarded(context.meta, KEY)?
        .map(|fence| fence[..].cmp(&own))
    {
        None | Some(Ordering::Less) => plan.put(context.meta, KEY.to_vec(), own),
        Some(Ordering::Equal) => {}
        Some(Ordering::Greater) => {
            let text = "this handle belongs to a background task that a later leader of the \
                        cluster has taken over, so it can no longer write";
            return Err(core::Error::invalid_request(text).into());
        }
    }
    Ok(())
}

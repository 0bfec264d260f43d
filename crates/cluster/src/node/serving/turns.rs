//! Limits how many forwarded writes run at once. One busy database may take all common turns, which makes its group commits large.
//! Each database also has a small share of a reserve, so that a stalled one does not block the others.

use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::sleep;

use crate::Error;
use crate::node::{FORWARDED_MAX, QUEUED};

const RESERVE: usize = 64;
/// How much of the reserve one database may take.
pub(in crate::node) const SHARE: usize = 4;

pub(in crate::node) struct Turns {
    common: Semaphore,
    reserve: Semaphore,
}

impl Default for Turns {
    fn default() -> Self {
        Self {
            common: Semaphore::new(FORWARDED_MAX),
            reserve: Semaphore::new(RESERVE),
        }
    }
}

impl Turns {
    /// Waits for a turn, which lasts until it is dropped. `share` belongs to the database.
    pub async fn take<'a>(
        &'a self,
        share: &'a Semaphore,
    ) -> Result<[Option<SemaphorePermit<'a>>; 2], Error> {
        let reserved = async {
            [
                share.acquire().await.ok(),
                self.reserve.acquire().await.ok(),
            ]
        };
        tokio::select! {
            biased;
            turn = self.common.acquire() => Ok([None, turn.ok()]),
            turn = reserved => Ok(turn),
            () = sleep(QUEUED) => Err(Error::NoLeader),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_stalled_database_leaves_turns_for_others() {
        let turns = Turns::default();
        let [stalled, healthy] = [SHARE; 2].map(Semaphore::new);
        let mut held = Vec::new();
        while let Ok(turn) = turns.take(&stalled).await {
            held.push(turn);
        }
        assert_eq!(held.len(), FORWARDED_MAX + SHARE);
        assert!(turns.take(&healthy).await.is_ok());
    }
}

//! The random seeds, fault points and data sizes of tests: few in `cargo test`, many in a long run of `.ci/campaign`.
//!
//! `BONSAIDB_SEED` replays one seed. Otherwise a test takes its usual count, times `BONSAIDB_SEEDS`, from `BONSAIDB_FIRST_SEED` on.
//! With either of the first two set, a test also tries all its fault points, and its large data.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

/// Returns the seeds for a test that usually takes `count`.
pub fn seeds(count: u64) -> Range<u64> {
    let number = |name| Some(std::env::var(name).ok()?.parse::<u64>().expect("a number"));
    if let Some(seed) = number("BONSAIDB_SEED") {
        return seed..seed + 1;
    }
    let first = number("BONSAIDB_FIRST_SEED").unwrap_or(0);
    first..first + count * number("BONSAIDB_SEEDS").unwrap_or(1)
}

/// Returns `usual` in `cargo test`, and `campaign` in a campaign or its replay.
pub fn effort<T>(usual: T, campaign: T) -> T {
    let is_set = |name| std::env::var_os(name).is_some();
    if is_set("BONSAIDB_SEEDS") || is_set("BONSAIDB_SEED") {
        campaign
    } else {
        usual
    }
}

/// Returns each `step`th of the points at which a test injects a fault, or of its fixed seeds, and all of them in a campaign.
pub fn fault_points<I: IntoIterator>(points: I, step: usize) -> impl Iterator<Item = I::Item> {
    points.into_iter().step_by(effort(step, 1))
}

/// Runs `test` with each of the [`seeds`], and names the one that fails.
pub fn with_seeds(count: u64, mut test: impl FnMut(u64)) {
    for seed in seeds(count) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| test(seed))) {
            eprintln!("failed with seed {seed}; replay with BONSAIDB_SEED={seed}");
            resume_unwind(panic);
        }
    }
}

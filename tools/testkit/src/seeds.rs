//! The seeds of randomized tests.
//!
//! `BONSAIDB_SEED` replays one. Otherwise a test takes its usual count, times `BONSAIDB_SEEDS`, from `BONSAIDB_FIRST_SEED` on.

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

/// Runs `test` with each of the [`seeds`], and names the one that fails.
pub fn with_seeds(count: u64, mut test: impl FnMut(u64)) {
    for seed in seeds(count) {
        if let Err(panic) = catch_unwind(AssertUnwindSafe(|| test(seed))) {
            eprintln!("failed with seed {seed}; replay with BONSAIDB_SEED={seed}");
            resume_unwind(panic);
        }
    }
}

//! Tests of the reduce tree against a plain recomputation and fresh builds.

mod functions;
mod histories;
mod maintain;
mod model;

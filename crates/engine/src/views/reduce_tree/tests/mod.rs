//! Tests of the reduce tree (a view's stored partial aggregates) against a plain recomputation and fresh builds.

mod functions;
mod histories;
mod maintain;
mod model;

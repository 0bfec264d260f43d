//! The HTTP benchmark: BonsaiDb's JSON API, compared with axum over PostgreSQL, and with a constant response as the
//! upper bound.
//!
//! `cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin http [WORD]..`
//!
//! `PATH` must lead to PostgreSQL's programs `initdb` and `postgres`. `docs/reference/benchmarks.md` has the figures.

mod bonsai;
#[allow(dead_code)] // Shared with the network benchmark.
#[path = "../../../../bench/examples/network/cells.rs"]
mod cells;
mod client;
mod constant;
#[allow(dead_code)]
#[path = "../../../../bench/examples/network/ours.rs"]
mod ours;
mod postgres;

use cells::Cell;

/// Connections with one request at a time, as browsers and most programs have them.
const CONNECTIONS: [usize; 3] = [1, 16, 64];

fn main() -> cells::Outcome {
    let mut cells = Vec::new();
    for operation in ["get", "insert"] {
        cells.extend(CONNECTIONS.map(|connections| Cell {
            operation,
            transport: "http",
            connections,
            depth: 1,
        }));
    }
    let contenders = [constant::CONTENDER, bonsai::CONTENDER, postgres::CONTENDER];
    cells::run(&cells, &contenders)
}

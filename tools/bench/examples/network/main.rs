//! The server benchmark: processor time for each request, and throughput.
//!
//! `cargo run --release -p bonsaidb-bench --features examples --example network [WORD]..` measures every cell of the table, or those whose name has
//! one of the words: an operation, a transport, a depth. `docs/reference/benchmarks.md` has the figures.
//!
//! A server runs in a process of its own, and this one has its clients. Beside the database there is an *echo*: the same
//! transport, where the server sends back what it gets. Nothing can be faster.

mod cells;
mod echo;
mod ours;

fn main() -> cells::Outcome {
    cells::run(
        &cells::all(),
        &[echo::CONTENDER, ours::database::contender("BonsaiDb")],
    )
}

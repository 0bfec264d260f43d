//! The measurement of servers, with the published BonsaiDb beside the one of this repository.
//!
//! `cargo run --release --manifest-path tools/bench-peers/Cargo.toml --bin network [WORD]..`

#[path = "../../../../bench/examples/network/cells.rs"]
mod cells;
#[path = "../../../../bench/examples/network/echo.rs"]
mod echo;
#[path = "../../../../bench/examples/network/ours.rs"]
mod ours;
mod v05;

fn main() -> cells::Outcome {
    let ours = ours::database::contender("BonsaiDb");
    let published = v05::database::contender("published 0.5");
    cells::run(&cells::all(), &[echo::CONTENDER, ours, published])
}

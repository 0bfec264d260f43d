//! The client-server benchmark of this BonsaiDb against the published version 0.5.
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

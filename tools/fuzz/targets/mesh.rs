//! A fuzz target for the frames between nodes. It compiles the private modules of the multiplexer, which do no I/O.
//!
//! `.ci/campaign fuzz`
#![no_main]

#[path = "../../../crates/cluster/src/mesh/flow.rs"]
mod flow;
#[path = "../../../crates/cluster/src/mesh/frame.rs"]
mod frame;
#[path = "../../../crates/cluster/src/mesh/tests/hostile.rs"]
mod hostile;
#[allow(dead_code)] // keep-alive
#[path = "../../../crates/cluster/src/mesh/multiplexer.rs"]
mod multiplexer;

libfuzzer_sys::fuzz_target!(|script: &[u8]| {
    hostile::run(script);
});

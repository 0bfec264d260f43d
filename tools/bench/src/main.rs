//! The benchmark executable for BonsaiDb alone, with a raw disk baseline. `tools/bench-peers` compares other databases.

use std::process::ExitCode;

fn main() -> ExitCode {
    bonsaidb_bench::main(&[bonsaidb_bench::this_bonsaidb()])
}

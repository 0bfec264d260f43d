//! The `bonsaidb` binary: the built-in commands, for any storage folder or server.

use std::process::ExitCode;

fn main() -> ExitCode {
    bonsaidb::internal::run_binary()
}

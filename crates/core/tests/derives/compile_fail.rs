//! The runner of the compile-fail tests in `tests/ui`, which pin the diagnostics of the derive macros.
//!
//! The expected output depends on the compiler version and the features. After a change, run this and review the diff:
//! `TRYBUILD=overwrite cargo test --workspace --test core-tests derives::compile_fail -- --ignored`

use std::process::Command;

const PINNED: &str = "rustc 1.95.";

#[test]
#[ignore = "slow: needs rustc 1.95, whose layout of messages it compares"]
fn diagnostics_match_the_expected_output() {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let version = Command::new(rustc).arg("--version").output();
    let version = version.expect("rustc tells its version").stdout;
    let version = String::from_utf8_lossy(&version);
    assert!(version.starts_with(PINNED), "this is {version}");
    trybuild::TestCases::new().compile_fail("tests/ui/*.rs");
}

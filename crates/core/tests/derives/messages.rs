//! The compiler's messages for misuse of the derives. They are part of the interface.
//!
//! The expected texts are those of one compiler, since rustc lays out the messages. After a change:
//! `TRYBUILD=overwrite cargo test -p bonsaidb-core derives::messages -- --ignored`, then read the difference.

use std::process::Command;

const PINNED: &str = "rustc 1.95.";

#[test]
#[ignore = "needs rustc 1.95, whose layout of messages it compares"]
fn misuse_is_explained() {
    let rustc = std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into());
    let version = Command::new(rustc).arg("--version").output();
    let version = version.expect("rustc tells its version").stdout;
    let version = String::from_utf8_lossy(&version);
    assert!(version.starts_with(PINNED), "this is {version}");
    trybuild::TestCases::new().compile_fail("tests/ui/*.rs");
}

//! A test of the test kit's helper that runs a test in a child process. It is here because a test executable in the
//! test kit would compile the conformance suite again.

use bonsaidb_testkit::process::{is_child, isolated};

#[test]
#[should_panic(expected = "the reason")]
fn a_failure_in_the_child_fails_the_test() {
    if is_child() {
        // A panic would be what this test expects.
        eprintln!("the reason");
        std::process::exit(1);
    }
    isolated(|| ());
}

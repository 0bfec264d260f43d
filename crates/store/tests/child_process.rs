//! The test kit's child processes. Its tests are here, since a test program of its own would compile the whole suite again.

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

//! Child processes for tests that are killed, or that change or measure process-wide state.
//!
//! Such a test starts its own program again with only itself selected, and [`is_child`] tells the two runs apart. So there is no
//! entry point that the test harness would count as a passed test.

use std::process::Command;
use std::{env, thread};

const CHILD: &str = "BONSAIDB_TEST_CHILD";

/// Whether this process was started by [`this_test`].
pub fn is_child() -> bool {
    env::var_os(CHILD).is_some()
}

/// Returns a command that runs the calling test in a new process, where [`is_child`] is true. Call it on the test's own thread.
pub fn this_test() -> Command {
    let thread = thread::current();
    let name = thread
        .name()
        .expect("the harness names a thread for its test");
    let mut command = Command::new(env::current_exe().expect("the path of the test program"));
    command.args(["--exact", name, "--include-ignored", "--nocapture"]);
    command.env(CHILD, "1");
    command
}

/// Runs a command of [`this_test`] to its end. Returns its output as the error if the test fails there.
///
/// # Errors
///
/// The standard output and error of the child.
pub fn run(command: &mut Command) -> Result<(), String> {
    let output = command.output().expect("the test program starts");
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    assert!(text.contains("running 1 test"), "{text}");
    output.status.success().then_some(()).ok_or(text)
}

/// Runs `test`, the body of the calling test, in a process of its own.
pub fn isolated(test: impl FnOnce()) {
    if is_child() {
        test();
    } else if let Err(output) = run(&mut this_test()) {
        panic!("the test failed in its own process:\n{output}");
    }
}

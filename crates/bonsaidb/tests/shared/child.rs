//! The calling test in a child process.

use std::io::{BufRead, BufReader, stdin};
use std::path::Path;
use std::process::{Child, Stdio};

use bonsaidb_testkit::process::this_test;

use super::Result;

/// A child, which is killed when this is dropped.
pub struct Process(pub Child);

impl Process {
    pub fn spawn(home: impl AsRef<Path>) -> Self {
        let child = this_test()
            .current_dir(home)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        Self(child.unwrap())
    }

    /// Returns when the child has printed `ready`.
    pub fn start(home: impl AsRef<Path>) -> Self {
        let mut this = Self::spawn(home);
        let mut lines = BufReader::new(this.0.stdout.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().ends_with("ready")));
        this
    }

    /// Sends a signal, where there are any.
    pub fn signal(&self, name: &str) {
        if cfg!(unix) {
            let kill = format!("kill -{name} {}", self.0.id());
            let status = std::process::Command::new("sh")
                .args(["-c", &kill])
                .status();
            assert!(status.unwrap().success());
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Keeps a value in a child, until its input ends.
pub fn hold<T>(_value: T) -> Result {
    println!("ready");
    Ok(stdin().read_line(&mut String::new()).map(drop)?)
}

//! The processes of one to-do tool.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use bonsaidb_bench_processes::Result;
use tempfile::TempDir;

/// A program and its database.
pub struct Tool {
    program: PathBuf,
    owner: Option<Running>,
    folder: TempDir,
    /// The name of the database in the folder.
    number: u32,
}

impl Tool {
    /// Fills a database with the program of this name, which is beside the benchmark.
    pub fn new(name: &str) -> Result<Self> {
        let tool = Self {
            program: std::env::current_exe()?.with_file_name(name),
            owner: None,
            folder: tempfile::tempdir()?,
            number: 0,
        };
        tool.run("fill").map(|_| tool)
    }

    pub fn on_new_path(&mut self) -> &Self {
        self.number += 1;
        self
    }

    /// Runs a whole process, and returns its output.
    pub fn run(&self, command: &str) -> Result<String> {
        let output = self.command().arg(command).output()?;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into());
        }
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Returns the milliseconds of a whole process.
    pub fn time(&self, command: &str) -> Result<f64> {
        let begun = Instant::now();
        self.run(command)
            .map(|_| begun.elapsed().as_secs_f64() * 1e3)
    }

    /// Starts a process, and waits until it has the database open.
    pub fn start(&self) -> Result<Running> {
        let child = self
            .command()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        let mut process = Running(child?);
        process.repeat("get 0").map(|_| process)
    }

    /// Starts an idle process that stays, unless there is one.
    pub fn keep_open(&mut self) -> Result {
        if self.owner.is_none() {
            self.owner = Some(self.start()?);
        }
        Ok(())
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.arg(self.folder.path().join(self.number.to_string()));
        command
    }
}

/// A process that waits for commands, and exits when this is dropped.
pub struct Running(Child);

impl Running {
    pub fn repeat(&mut self, line: &str) -> Result<[f64; 3]> {
        self.begin(line).and_then(|()| self.figures())
    }

    pub fn begin(&mut self, line: &str) -> Result {
        Ok(writeln!(
            self.0.stdin.as_mut().ok_or("no input")?,
            "{line}"
        )?)
    }

    /// Waits for the calls of a command, their seconds, and the seconds of the slowest.
    pub fn figures(&mut self) -> Result<[f64; 3]> {
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().ok_or("no output")?).read_line(&mut line)?;
        let figures = line
            .split_whitespace()
            .flat_map(str::parse)
            .collect::<Vec<_>>();
        figures.try_into().map_err(|_| "the tool has failed".into())
    }

    pub fn kill(mut self) {
        let _ = self.0.kill();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.wait(); // It closes the input first.
    }
}

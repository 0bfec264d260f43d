//! The commands of a to-do tool, which is built once on each database.
//!
//! `TOOL PATH COMMAND` runs one command, and exits. Without a command, the tool stays open. It then reads lines such as `add 500`,
//! repeats that command for so many milliseconds, and prints the calls, their seconds, and the seconds of the slowest.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{env, io};

/// The result of any step.
pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The title of each task.
pub const TITLE: &str = "Water the tree, and turn it towards the window";

/// The tasks in a database that is not new.
pub const TASKS: u32 = 1_000;

/// A database of tasks, with an index on the day when they are due.
pub trait Tasks: Sized {
    /// Opens or creates it.
    fn open(path: &Path) -> Result<Self>;
    /// Inserts a task durably.
    fn add(&self, due: u32) -> Result;
    /// Returns the title of a task.
    fn get(&self, id: u32) -> Result<String>;
    /// Returns the titles of the ten that are due first.
    fn list(&self) -> Result<Vec<String>>;
    /// Returns the number of tasks.
    fn count(&self) -> Result<u64>;
}

/// The `main` of a tool.
pub fn run<T: Tasks>() -> Result {
    let tasks = T::open(env::args().nth(1).ok_or("the path is missing")?.as_ref())?;
    if let Some(command) = env::args().nth(2) {
        return execute(&tasks, &command, std::process::id());
    }
    for line in io::stdin().lines() {
        let line = line?;
        let (command, time) = line.split_once(' ').ok_or("the time is missing")?;
        let (begun, time) = (Instant::now(), Duration::from_millis(time.parse()?));
        let (mut calls, mut elapsed, mut slowest) = (0, Duration::ZERO, Duration::ZERO);
        while elapsed <= time {
            execute(&tasks, command, calls)?;
            let before = std::mem::replace(&mut elapsed, begun.elapsed());
            (calls, slowest) = (calls + 1, slowest.max(elapsed.saturating_sub(before)));
        }
        println!(
            "{calls} {} {}",
            elapsed.as_secs_f64(),
            slowest.as_secs_f64()
        );
    }
    Ok(())
}

fn execute(tasks: &impl Tasks, command: &str, number: u32) -> Result {
    match command {
        "add" => tasks.add(number % 365)?,
        "fill" => (0..TASKS).try_for_each(|number| tasks.add(number % 365))?,
        "get" => assert_eq!(tasks.get(1 + number % (TASKS - 1))?, TITLE),
        "list" => assert_eq!(tasks.list()?, [TITLE; 10]),
        "count" => println!("{}", tasks.count()?),
        _ => return Err("there is no such command".into()),
    }
    Ok(())
}

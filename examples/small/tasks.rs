//! A to-do tool whose processes share one folder: `watch` in one terminal follows `add` and `done` in another.
//!
//! ```sh
//! cargo run -p small-examples --bin tasks -- watch
//! cargo run -p small-examples --bin tasks -- add Water the tree
//! ```

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
#[index(done)]
struct Task {
    title: String,
    done: bool,
}

fn main() -> anyhow::Result<()> {
    let db = Database::open::<Task>(StorageConfiguration::new("tasks.bonsaidb").shared(true))?;
    let arguments = std::env::args().skip(1).collect::<Vec<_>>();
    run(
        &db,
        &arguments.iter().map(String::as_str).collect::<Vec<_>>(),
    )
}

fn run(db: &Database, arguments: &[&str]) -> anyhow::Result<()> {
    let open_tasks = Task::find(db).filter(|t| t.done.eq(false));
    match arguments {
        ["add", words @ ..] if !words.is_empty() => {
            let title = words.join(" ");
            print(&[Task { title, done: false }.push_into(db)?]);
        }
        ["done", id] => _ = Task::update_fields(&id.parse::<u64>()?, db, |t| t.done.set(true))?,
        ["list"] => print(&open_tasks.documents()?),
        ["watch"] => {
            for tasks in open_tasks.watch() {
                println!("To do:");
                print(&tasks?);
            }
        }
        _ => anyhow::bail!("usage: tasks add TITLE | done ID | list | watch"),
    }
    Ok(())
}

fn print(tasks: &[CollectionDocument<Task>]) {
    for task in tasks {
        println!("{:>4}  {}", task.header.id, task.contents.title);
    }
}

#[test]
fn a_second_opening_completes_a_task_of_the_first() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let open = || Database::open::<Task>(StorageConfiguration::new(&folder).shared(true));
    let first = open()?;
    run(&first, &["add", "Prune"])?;
    run(&open()?, &["done", "1"])?;
    assert!(Task::get(&1, &first)?.is_some_and(|task| task.contents.done));
    Ok(())
}

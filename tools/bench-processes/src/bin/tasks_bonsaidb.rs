//! The to-do tool on a shared folder.

use std::path::Path;

use bonsaidb::prelude::*;
use bonsaidb_bench_processes::{Result, TITLE, Tasks, run};
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
#[index(due)]
struct Task {
    title: String,
    due: u32,
}

struct Bonsai(Database);

impl Tasks for Bonsai {
    fn open(path: &Path) -> Result<Self> {
        Ok(Self(Database::open::<Task>(
            StorageConfiguration::new(path).shared(true),
        )?))
    }

    fn add(&self, due: u32) -> Result {
        let title = TITLE.to_owned();
        Ok(Task { title, due }.push_into(&self.0).map(drop)?)
    }

    fn get(&self, id: u32) -> Result<String> {
        let task = Task::get(&u64::from(id), &self.0)?;
        Ok(task.ok_or("the task is lost")?.contents.title)
    }

    fn list(&self) -> Result<Vec<String>> {
        let first = Task::find(&self.0).order_by(|t| t.due).limit(10);
        Ok(first.select(|t| t.title).rows()?)
    }

    fn count(&self) -> Result<u64> {
        Ok(Task::all(&self.0).count()?)
    }
}

fn main() -> Result {
    run::<Bonsai>()
}

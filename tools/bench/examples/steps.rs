//! A benchmark of a step that changes all tickets, beside loading them. They have the fields and indexes of those in `tools/bench-peers`.
//!
//! `cargo run --release -p bonsaidb-bench --features examples --example steps [TICKETS]`. Each part runs in a process of its own, and
//! ends when all indexes are current. Memory is measured on Linux only.

use std::error::Error;
use std::process::Command;
use std::time::Instant;
use std::{env, fs};

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

const BATCH: usize = 1_000;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tickets")]
#[index(author, created_at)]
#[index(project, status, priority)]
#[index(reference, unique)]
struct Ticket {
    reference: String,
    project: u64,
    author: u64,
    assignee: Option<u64>,
    status: u64,
    priority: u64,
    created_at: u64,
    updated_at: u64,
    estimate_hours: f64,
    confidential: bool,
    title: String,
    description: String,
}

#[derive(Schema)]
#[schema(name = "tickets", collections = [Ticket], steps = steps)]
struct Tracker;

/// Changes an indexed field and another one of each ticket.
fn steps(steps: &mut Steps) {
    steps.each::<Ticket>("renumber-statuses", |ticket, _| {
        ticket.contents.status += 10;
        ticket.contents.title.make_ascii_uppercase();
        Ok(())
    });
}

fn ticket(number: u64) -> Ticket {
    let random = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    Ticket {
        reference: format!("T-{random:x}"),
        project: (random >> 8) % 100,
        author: (random >> 16) % 5_000,
        assignee: Some((random >> 24) % 5_000),
        status: (random >> 32) % 5,
        priority: (random >> 40) % 4,
        created_at: 1_700_000_000 + 7 * number,
        updated_at: 1_700_000_000 + 9 * number,
        estimate_hours: 12.345,
        confidential: number.is_multiple_of(10),
        title: format!("the export of report {number} fails"),
        description: format!("saving invoice {number} is slow with large files. ").repeat(3),
    }
}

fn main() -> Outcome {
    let arguments = env::args().skip(1).collect::<Vec<_>>();
    let count = arguments.first().map_or("500000", String::as_str);
    if let [_, part, folder] = &arguments[..] {
        return measure(part, folder, count.parse()?);
    }
    let folder = tempfile::tempdir()?;
    println!("| {count} tickets | seconds | peak memory |\n|---|--:|--:|");
    for part in ["load", "step"] {
        let mut child = Command::new(env::current_exe()?);
        if !child
            .args([count, part])
            .arg(folder.path())
            .status()?
            .success()
        {
            return Err(format!("the part `{part}` has failed").into());
        }
    }
    Ok(())
}

fn measure(part: &str, folder: &str, count: u64) -> Outcome {
    let (configuration, began) = (StorageConfiguration::new(folder), Instant::now());
    let (db, first_status) = if part == "load" {
        let db = Database::open::<Ticket>(configuration)?;
        for first in (0..count).step_by(BATCH) {
            Ticket::push_all((first..count).take(BATCH).map(ticket), &db)?;
        }
        (db, 0)
    } else {
        (Database::open::<Tracker>(configuration)?, 10)
    };
    Ticket::find(&db)
        .filter(|one| one.author.eq(1_u64))
        .count()?;
    Ticket::find(&db)
        .filter(|one| one.project.eq(1_u64))
        .count()?;
    let seconds = began.elapsed().as_secs_f64();
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    println!("| {part} | {seconds:.2} | {} |", peak.unwrap_or("").trim());
    let statuses = first_status..first_status + 5_u64;
    let last = Ticket::get(&count, &db)?.ok_or("the last ticket is missing")?;
    assert!(statuses.contains(&last.contents.status));
    Ok(())
}

//! The workloads of the typed-records benchmark, generic over record type and database. Each result is checked against
//! a model.

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::Result;
use crate::record::{AUTHORS, Database, Group, PAGE, PROJECTS, Random, Record, next_status};
use crate::rounds::{check, length, peak_megabytes, rate};

/// The number of scattered updates that age the file.
const AGING_UPDATES: usize = 150_000;

pub const ROWS: [&str; 11] = [
    "bytes on disk for each record, after loading and closing",
    "bytes on disk for each record, after all rows below and 150,000 more scattered updates",
    "peak memory, MB",
    "records loaded a second, 1,000 in a transaction, until all indexes answer",
    "records read a second, all of them as structs",
    "gets by id a second",
    "pages a second: the newest 20 of an author",
    "counts a second, of a tenth of an index",
    "one status changed, then a count by that index, a second",
    "500 scattered records changed in a transaction, then a count, a second",
    "one record inserted, then the author's page, a second",
];

/// A figure for each of the [`ROWS`].
pub type Figures = [f64; ROWS.len()];

#[derive(Clone, Copy)]
pub struct Scale {
    pub records: u64,
    /// The duration of each workload.
    pub time: Duration,
    /// The memory budget or cache size in bytes. With it, scans, gets and pages each begin with a cold page cache.
    pub memory: Option<usize>,
}

/// The expected results. They take 12 bytes for each record.
#[derive(Default)]
struct Model {
    /// The author and the group of each record.
    records: Vec<(u32, Group)>,
    of_author: BTreeMap<u32, (u32, i64)>,
    of_group: BTreeMap<Group, u64>,
}

impl Model {
    fn generate<R: Record>(&mut self) -> R {
        let record = R::generate(self.length() + 1);
        let (author, time) = record.author_and_time();
        self.records.push((author, record.group()));
        let (count, newest) = self.of_author.entry(author).or_default();
        (*count, *newest) = (*count + 1, time);
        *self.of_group.entry(record.group()).or_default() += 1;
        record
    }

    fn length(&self) -> u64 {
        self.records.len() as u64
    }

    fn record(&mut self, id: u64) -> Result<&mut (u32, Group)> {
        Ok(&mut self.records[usize::try_from(id - 1)?])
    }

    /// Returns the record's new group.
    fn advance(&mut self, id: u64) -> Result<Group> {
        let (_, group) = self.record(id)?;
        let before = *group;
        group.1 = next_status(group.1);
        let after = *group;
        *self.of_group.entry(before).or_default() -= 1;
        *self.of_group.entry(after).or_default() += 1;
        Ok(after)
    }

    fn check_page<R: Record>(&self, database: &mut impl Database<R>, author: u32) -> Result {
        let (count, newest) = self.of_author.get(&author).copied().unwrap_or_default();
        let page = database.newest(author)?;
        let first = page.first().map_or((author, newest), R::author_and_time);
        check(
            page.len() == count.min(PAGE) as usize && first == (author, newest),
            "a page",
        )
    }

    fn check_count<R>(&self, database: &mut impl Database<R>, groups: Range<Group>) -> Result {
        let expected: u64 = self
            .of_group
            .range(groups.clone())
            .map(|(_, count)| count)
            .sum();
        check(database.count(groups)? == expected, "a count")
    }
}

#[allow(clippy::cast_precision_loss)]
pub fn measure<R: Record, D: Database<R>>(folder: &Path, scale: Scale) -> Result<Figures> {
    let (mut model, mut random, records) = (Model::default(), Random(1), scale.records);
    // Growing would leave copies of it in the heap.
    model.records.reserve(usize::try_from(records)? + 1_000_000);
    let load = load::<R, D>(folder, scale, &mut model)?;
    let bytes = length(folder)? as f64 / records as f64;
    let mut opened = D::open(folder, scale.memory)?;
    let database = &mut opened;

    let cool = || scale.memory.map_or(Ok(()), |_| evict(folder));
    cool()?;
    let scans = rate(scale.time, || {
        let mut count = 0;
        database.scan(|record| {
            count += u64::from(std::hint::black_box(&record).group().0 < PROJECTS)
        })?;
        check(count == records, "a scan")
    })?;
    check(
        database.get(records)? == Some(R::generate(records)),
        "a record",
    )?;
    cool()?;
    let gets = rate(scale.time, || {
        let id = 1 + random.below(records);
        let found = database.get(id)?.map(|record| record.author_and_time().0);
        check(found == Some(model.record(id)?.0), "a record")
    })?;
    cool()?;
    let pages = rate(scale.time, || {
        model.check_page(database, random.below(AUTHORS))
    })?;
    let counts = rate(scale.time, || {
        let first = random.below(PROJECTS * 9 / 10);
        model.check_count(database, (first, 0, 0)..(first + PROJECTS / 10, 0, 0))
    })?;
    let mut change = |count, model: &mut Model, database: &mut D| {
        let mut ids = (0..count)
            .map(|_| 1 + random.below(records))
            .collect::<Vec<_>>();
        ids.sort_unstable();
        ids.dedup();
        database.advance(&ids)?;
        let group = ids
            .iter()
            .try_fold(Group::default(), |_, id| model.advance(*id))?;
        model.check_count(database, group..(group.0, group.1, group.2 + 1))
    };
    let single = rate(scale.time, || change(1, &mut model, database))?;
    let scattered = rate(scale.time, || change(500, &mut model, database))?;
    let inserts = rate(scale.time, || {
        let record = model.generate::<R>();
        let (author, _) = record.author_and_time();
        database.insert(model.length(), vec![record])?;
        model.check_page(database, author)
    })?;
    (0..AGING_UPDATES / 500).try_for_each(|_| change(500, &mut model, database))?;
    opened.close()?;
    let aged_bytes = length(folder)? as f64 / model.length() as f64;
    let (memory, load, scans) = (
        peak_megabytes(),
        records as f64 / load.as_secs_f64(),
        scans * records as f64,
    );
    Ok([
        bytes, aged_bytes, memory, load, scans, gets, pages, counts, single, scattered, inserts,
    ])
}

/// Returns the load time, excluding record generation.
fn load<R: Record, D: Database<R>>(
    folder: &Path,
    scale: Scale,
    model: &mut Model,
) -> Result<Duration> {
    let (mut database, mut time) = (D::open(folder, scale.memory)?, Duration::ZERO);
    while model.length() < scale.records {
        let first = model.length() + 1;
        let batch = (first..=scale.records)
            .take(1_000)
            .map(|_| model.generate())
            .collect();
        let started = Instant::now();
        database.insert(first, batch)?;
        time += started.elapsed();
    }
    let started = Instant::now();
    model.check_page(&mut database, 0)?;
    model.check_count(&mut database, (0, 0, 0)..(1, 0, 0))?;
    time += started.elapsed();
    database.close()?;
    Ok(time)
}

/// Drops files from the page cache of the operating system, by GNU `dd`.
fn evict(path: &Path) -> Result {
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|entry| evict(&entry?.path()));
    }
    let dd = std::process::Command::new("dd")
        .arg(format!("if={}", path.display()))
        .args(["iflag=nocache", "count=0", "status=none"])
        .status()?;
    check(dd.success(), "the exit status of dd")
}

//! The measurements of writes to an indexed collection, and of searches after them. Nothing is optimized or compacted.

use std::time::Instant;

use crate::Result;
use crate::corpus::{Corpus, Entry};
use crate::engine::{BATCH, System};
use crate::instance::Instance;
use crate::process::{catch_up, time};
use crate::query::{Operator, Query};
use crate::report::{Report, number, quantile};
use crate::searches::{MAIN_KINDS, QUERIES, measure, top_ten};

const SINGLE_INSERTS: usize = 3_000;
/// A commit of tantivy takes milliseconds.
const SINGLE_INSERTS_OF_TANTIVY: usize = 100;

/// Gives a random fifth of the documents the text of one another.
pub fn updates(mut instances: Vec<Instance>, corpus: &Corpus, report: &mut Report) -> Result {
    report.table("updating a fifth of the documents");
    let mut chosen = corpus.entries.iter().collect::<Vec<_>>();
    fastrand::Rng::with_seed(1).shuffle(&mut chosen);
    chosen.truncate(chosen.len() / 5);
    let pairs = chosen.iter().zip(chosen.iter().rev());
    let mut changed = pairs
        .map(|(old, &new)| Entry {
            id: old.id,
            team: old.team,
            ..new.clone()
        })
        .collect::<Vec<_>>();
    // FTS5 writes a segment whenever an id is lower than the one before.
    for batch in changed.chunks_mut(BATCH) {
        batch.sort_by_key(|entry| entry.id);
    }
    for Instance { system, engine, .. } in &mut instances {
        let (seconds, processor) = time(|| {
            changed
                .chunks(BATCH)
                .try_for_each(|batch| engine.update(batch))?;
            catch_up(&**engine)
        })?;
        report.add(
            "update in transactions of 1,000, then search, s",
            *system,
            seconds,
        );
        report.add("its processor time, s", *system, processor);
    }
    search_and_close(instances, corpus, report)
}

/// Loads the corpus in batches, and changes to single inserts at three sizes.
pub fn inserts(systems: &[System], corpus: &Corpus, report: &mut Report) -> Result {
    report.table("inserting");
    let instances = systems.iter().map(|system| Instance::empty(*system));
    let mut instances = instances.collect::<Result<Vec<_>>>()?;
    let largest = (corpus.entries.len() - SINGLE_INSERTS) / BATCH * BATCH;
    let mut loaded = 0;
    for size in [1_000, 30_000, largest] {
        for instance in &mut instances {
            let batches = &corpus.entries[loaded..size];
            let (seconds, processor) = time(|| {
                batches
                    .chunks(BATCH)
                    .try_for_each(|batch| instance.engine.insert(batch))?;
                catch_up(&*instance.engine)
            })?;
            insert_and_find(instance, &corpus.entries[size..][..SINGLE_INSERTS], report)?;
            if size == largest {
                let row = format!(
                    "load {} in transactions of 1,000, then search, s",
                    number(batches.len() as f64)
                );
                report.add(&row, instance.system, seconds);
                report.add("its processor time, s", instance.system, processor);
            }
        }
        loaded = size + SINGLE_INSERTS;
    }
    for instance in &mut instances {
        instance.engine.insert(&corpus.entries[loaded..])?;
    }
    search_and_close(instances, corpus, report)
}

/// Inserts each document with a unique word, and searches for that word.
fn insert_and_find(instance: &mut Instance, entries: &[Entry], report: &mut Report) -> Result {
    let Instance { system, engine, .. } = instance;
    let count = if system.is_database() {
        entries.len()
    } else {
        SINGLE_INSERTS_OF_TANTIVY
    };
    let mut times = Vec::new();
    for entry in &entries[..count] {
        // Its first letters vary, so that the searches read all parts of the dictionary.
        let letters = entry.title.chars().filter(char::is_ascii_lowercase).take(3);
        let word = format!("{}x{}x", letters.collect::<String>(), entry.id);
        let marked = [Entry {
            body: format!("{} {word}", entry.body),
            ..entry.clone()
        }];
        let start = Instant::now();
        engine.insert(&marked)?;
        let hits = engine.search(&Query::new(Operator::And, &[&word]))?;
        times.push(start.elapsed().as_secs_f64() * 1e6);
        if !hits.iter().map(|hit| hit.entry.id).eq([entry.id]) {
            return Err(format!(
                "{} does not find exactly the document with {word}",
                system.name()
            )
            .into());
        }
    }
    entries[count..]
        .chunks(BATCH)
        .try_for_each(|batch| engine.insert(batch))?;
    let row = format!(
        "insert and find one at {} documents",
        number(entries[0].id.into())
    );
    report.add(
        &format!("{row}: mean, µs"),
        *system,
        times.iter().sum::<f64>() / count as f64,
    );
    report.add(&format!("{row}: p99, µs"), *system, quantile(&times, 0.99));
    Ok(())
}

fn search_and_close(instances: Vec<Instance>, corpus: &Corpus, report: &mut Report) -> Result {
    for kind in MAIN_KINDS {
        let queries = kind.sample(corpus, &corpus.entries, QUERIES);
        measure(
            &format!("afterwards, {}, µs", kind.name()),
            &instances,
            &queries,
            top_ten,
            report,
        )?;
    }
    instances
        .into_iter()
        .try_for_each(|instance| instance.close(report))
}

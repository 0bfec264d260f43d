//! The measurements of searches.

use std::hint::black_box;
use std::time::Instant;

use crate::Result;
use crate::corpus::{Corpus, TEAMS};
use crate::engine::{Engine, Layout, System};
use crate::instance::Instance;
use crate::query::{Filter, Kind, Operator, Query};
use crate::report::{Report, quantile};

pub const MAIN_KINDS: [Kind; 4] = [Kind::Common, Kind::TwoCommon, Kind::Rare, Kind::Phrase(2)];
pub const QUERIES: usize = 50;

/// Runs a query, and returns the number of results.
type Run = fn(&dyn Engine, &Query) -> Result<u64>;

pub fn all_kinds(instances: &[Instance], corpus: &Corpus, report: &mut Report) -> Result {
    report.table("top ten, µs");
    let sample = |kind: Kind, count| kind.sample(corpus, &corpus.entries, count);
    for instance in instances {
        let times = pass(instance, &sample(Kind::Rare, 200), top_ten)?;
        report.add(
            "a rare word, for the first time after opening",
            instance.system,
            quantile(&times, 0.5),
        );
    }
    for (kind, count) in [
        (Kind::Rare, 200),
        (Kind::Common, QUERIES),
        (Kind::TwoCommon, 100),
        (Kind::StopWord, 9),
        (Kind::RareAndCommon, 200),
        (Kind::Phrase(2), 100),
        (Kind::Phrase(4), 100),
        (Kind::Or, QUERIES),
        (Kind::Prefix(2), 15),
        (Kind::Prefix(4), QUERIES),
        (Kind::Typing, QUERIES),
    ] {
        measure(
            &kind.name(),
            instances,
            &sample(kind, count),
            top_ten,
            report,
        )?;
    }
    for (share, teams) in [("10 %", TEAMS / 10), ("0.5 %", TEAMS / 200)] {
        let queries = filtered(sample(Kind::Common, QUERIES), Filter::TeamBelow(teams));
        measure(
            &format!("a common word, and a filter that {share} pass"),
            instances,
            &queries,
            top_ten,
            report,
        )?;
    }
    for kind in [Kind::Rare, Kind::TwoCommon] {
        let mut queries = sample(kind, QUERIES);
        for query in &mut queries {
            query.has_snippets = true;
        }
        measure(
            &format!("{}, with snippets", kind.name()),
            instances,
            &queries,
            top_ten,
            report,
        )?;
    }
    for kind in [Kind::Common, Kind::TwoCommon] {
        let row = format!("count all matches of {}", kind.name());
        measure(
            &row,
            instances,
            &sample(kind, QUERIES),
            |engine, query| engine.count(query),
            report,
        )?;
    }
    Ok(())
}

pub fn teams(systems: &[System], corpus: &Corpus, report: &mut Report) -> Result {
    const TEAM: u32 = TEAMS / 2;
    report.table("200 teams");
    let all = Instance::build_all(systems, Layout::Teams, corpus, report)?;
    let entries = corpus
        .entries
        .iter()
        .filter(|entry| entry.team == TEAM)
        .cloned()
        .collect::<Vec<_>>();
    let mut alone = Vec::new();
    for system in systems {
        let mut instance = Instance::empty(*system)?;
        instance.engine.insert(&entries)?;
        instance.engine.optimize()?;
        alone.push(instance);
    }
    for kind in [Kind::Common, Kind::Rare, Kind::Phrase(2)] {
        let queries = kind.sample(corpus, &entries, QUERIES);
        for (scope, instances, filter) in [
            ("one team", &all, Filter::Team(TEAM)),
            ("a database of only that team", &alone, Filter::None),
            ("all teams", &all, Filter::None),
        ] {
            let row = format!("{} in {scope}, µs", kind.name());
            measure(
                &row,
                instances,
                &filtered(queries.clone(), filter),
                top_ten,
                report,
            )?;
        }
    }
    Ok(())
}

pub fn top_ten(engine: &dyn Engine, query: &Query) -> Result<u64> {
    Ok(black_box(engine.search(query)?).len() as u64)
}

/// Reports the median time of the queries, after a pass that fills the caches.
pub fn measure(
    row: &str,
    instances: &[Instance],
    queries: &[Query],
    run: Run,
    report: &mut Report,
) -> Result {
    for instance in instances {
        pass(instance, queries, run)?;
    }
    for instance in instances {
        let times = pass(instance, queries, run)?;
        report.add(row, instance.system, quantile(&times, 0.5));
    }
    Ok(())
}

/// Returns the microseconds of each query.
fn pass(instance: &Instance, queries: &[Query], run: Run) -> Result<Vec<f64>> {
    let time = |query: &Query| {
        let start = Instant::now();
        let results = run(&*instance.engine, query)?;
        let elapsed = start.elapsed();
        // The peers index stems only, so they miss a prefix that is longer than the stem.
        let may_miss = query.operator == Operator::Prefix && instance.system != System::Bonsai;
        if results == 0 && !may_miss && !matches!(query.filter, Filter::TeamBelow(_)) {
            return Err(format!("{} finds nothing for {query:?}", instance.system.name()).into());
        }
        Ok(elapsed.as_secs_f64() * 1e6)
    };
    queries.iter().map(time).collect()
}

fn filtered(queries: Vec<Query>, filter: Filter) -> Vec<Query> {
    queries
        .into_iter()
        .map(|query| Query { filter, ..query })
        .collect()
}

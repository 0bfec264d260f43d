//! Consistency checks of the recorded request history of a fault test. Each returns a line for the summary.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use porcupine_rs::CheckResult;

use super::fault::{Fault, Timeline};
use super::history::{Call, Event, Kind};
use super::linearizability;

pub fn check_linearizable(events: &[Event], timeline: &Timeline) -> Result<String> {
    // In leader mode, replicas may serve stale reads.
    let may_be_stale = |event: &Event| {
        event.call == Call::Read
            && timeline.faults.iter().any(|(fault, time)| {
                *fault == Fault::Mode && event.begin < time.end && time.start < event.end
            })
    };
    let mut objects = BTreeMap::<_, Vec<_>>::new();
    for event in events.iter().filter(|event| !may_be_stale(event)) {
        objects.entry(event.object).or_default().push(event);
    }
    let (mut illegal, mut undecided) = (Vec::new(), 0);
    for (object, events) in &objects {
        match linearizability::check(events) {
            CheckResult::Ok => {}
            CheckResult::Unknown => undecided += 1,
            CheckResult::Illegal => {
                illegal.push(format!("{object:?}, from {:.2?}", events[0].begin));
            }
        }
    }
    ensure!(
        illegal.is_empty(),
        "not linearizable:\n  {}",
        illegal.join("\n  ")
    );
    let decided = objects.len() - undecided;
    let summary = format!("{decided} objects linearizable, {undecided} undecided by the checker");
    ensure!(undecided * 100 <= decided, summary);
    Ok(summary)
}

/// Planned changes and a slow network must not fail a request of a client that has all addresses.
pub fn check_available(events: &[Event], timeline: &Timeline) -> Result<String> {
    let failed = events
        .iter()
        .filter(|event| event.pinned.is_none() && event.is_unknown());
    let failed = failed.collect::<Vec<_>>();
    for (fault, time) in &timeline.faults {
        let mut during = failed.iter().filter(|event| time.contains(&event.begin));
        if fault.is_transparent()
            && let Some(first) = during.next()
        {
            let count = during.count() + 1;
            bail!("{count} requests failed during {fault:?}, first {first:?}");
        }
    }
    let count = failed.len();
    Ok(format!(
        "clients with all addresses: {count} failed requests, none in planned changes or from a \
         slow network"
    ))
}

/// A history of errors is linearizable too, so every node must have served every kind of request.
pub fn check_coverage(events: &[Event], nodes: usize) -> Result<String> {
    for node in 0..nodes {
        for kind in Kind::ALL {
            let mut answered = events.iter().filter(|event| {
                event.pinned == Some(node) && event.object.kind == kind && !event.is_unknown()
            });
            let has_read = answered.clone().any(|event| event.call == Call::Read);
            let has_written = answered.any(|event| event.call != Call::Read);
            ensure!(has_read, "node {node} answered no read of a {kind:?}");
            ensure!(has_written, "node {node} answered no write of a {kind:?}");
        }
    }
    let count = |test: fn(&Event) -> bool| events.iter().filter(|event| test(event)).count();
    Ok(format!(
        "every node has served every kind of request\n        totals: requests={} \
         acknowledged_reads={} acknowledged_writes={} unknown_outcomes={}",
        events.len(),
        count(|event| event.call == Call::Read && !event.is_unknown()),
        count(Event::is_acknowledged_write),
        count(Event::is_unknown)
    ))
}

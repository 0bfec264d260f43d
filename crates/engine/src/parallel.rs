//! The parallel map: work that a caller divides among short-lived threads, and waits for. Background work runs in [`jobs`](crate::jobs).

use std::sync::Mutex;
use std::thread;

use bonsaidb_collections::IteratorExt;

use crate::sync::lock;

/// Calls `work` with each item on a thread of its own, and returns the outputs in order.
///
/// The first item runs on the calling thread. So do those for which no thread can start. A panic on any thread is raised in the
/// caller once all have ended, so `work` calls user code through [`user_code`](crate::user_code).
pub fn map<T: Send, U: Send>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> U + Sync,
) -> Vec<U> {
    let slots = items.into_iter().map(|item| Mutex::new((Some(item), None)));
    let slots = slots.collect_vec();
    run(slots.len(), &|number| {
        let (item, output) = &mut *lock(&slots[number]);
        *output = item.take().map(&work);
    });
    slots
        .iter()
        .filter_map(|slot| lock(slot).1.take())
        .collect_vec()
}

/// Calls `work` with each number below `count`. It is compiled once.
fn run(count: usize, work: &(dyn Fn(usize) + Sync)) {
    let span = &tracing::Span::current();
    thread::scope(|scope| {
        let runs_here = |&number: &usize| {
            let start = || {
                let thread = thread::Builder::new().name("bonsaidb-map".to_owned());
                thread.spawn_scoped(scope, move || span.in_scope(|| work(number)))
            };
            number == 0 || start().is_err()
        };
        // All other threads start first.
        let own = (0..count).filter(runs_here).collect_vec();
        own.into_iter().for_each(work);
    });
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn items_run_at_once_and_the_first_on_the_calling_thread() {
        let (barrier, caller) = (Barrier::new(3), thread::current().id());
        let outputs = map(1..=3, |number| {
            barrier.wait();
            (number, thread::current().id() == caller)
        });
        assert_eq!(outputs, [(1, true), (2, false), (3, false)]);
        assert!(map(0..0, |number| number).is_empty());
    }
}

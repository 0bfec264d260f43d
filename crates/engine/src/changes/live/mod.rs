//! The invalidation of live queries: a dispatcher tests the before and after images of each changed document against
//! the subscribed filters, outside the commit path.
//!
//! A subscription is one-shot, and has a random *version*. A matching change removes it, and wakes its long polls. The
//! next poll subscribes again, and gets another version. So a burst of changes costs one invalidation.
//!
//! Invariants:
//! 1. While there are subscriptions, the store records each commit. Without any it records none, and no snapshot is held.
//! 2. Each commit after a poll is tested against its subscription. In doubt, the subscription is removed.
//! 3. Removing a subscription wakes the waiters of its topic.

mod predicate_index;
mod subscriptions;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::request::change::Matching;

use self::subscriptions::Subscriptions;
use super::Topic;
use crate::Result;
use crate::context::Context;
use crate::jobs::Jobs;
use crate::sync::{Latch, lock};

/// The time for which commits accumulate before they are tested.
const BATCH_DELAY: Duration = Duration::from_millis(1);
/// The time for which a subscription without waiters outlives its last poll, at least.
const LEASE: Duration = Duration::from_secs(60);

/// The live queries of one database. Successive engines share it.
#[derive(Default)]
pub struct Dispatcher {
    jobs: Arc<Jobs>,
    context: Latch<Weak<Context>>,
    /// Held by the one thread that dispatches. Like the update of a lazy view, it decodes documents meanwhile, and only
    /// polls wait for it.
    subscriptions: Mutex<Subscriptions>,
    is_recording: AtomicBool,
    /// Whether a job has commits to test, or is testing them. One database thus occupies one thread.
    is_scheduled: AtomicBool,
    has_commits: AtomicBool,
    is_expiry_scheduled: AtomicBool,
}

impl Dispatcher {
    pub(crate) fn new(jobs: &Arc<Jobs>) -> Arc<Self> {
        Arc::new(Self {
            jobs: Arc::clone(jobs),
            ..Self::default()
        })
    }

    /// Switches to the tables of a new engine. A Raft snapshot may have brought changes.
    pub(crate) fn attach(self: &Arc<Self>, context: &Arc<Context>) {
        *self.context.lock() = Arc::downgrade(context);
        self.on_commit();
    }

    /// Tests the commits so far, and returns the version of a filter's subscription, which it creates if there is none.
    /// Its end wakes the waiters of `topic`. `scope` is the part of the filter that access rules have added.
    pub(crate) fn poll(
        self: &Arc<Self>,
        context: &Context,
        documents: &Matching,
        topic: Topic,
        scope: &Filter,
    ) -> Result<u64> {
        context.check_open()?;
        context.store.snapshot_if_open()?;
        context.collection(&documents.collection)?;
        let version = self.dispatch(context, |all| {
            all.subscribe(context, documents, topic, scope)
        })?;
        self.schedule_expiry();
        Ok(version)
    }

    /// Schedules the test of a published commit.
    #[inline]
    pub(crate) fn on_commit(self: &Arc<Self>) {
        if self.is_recording.load(Ordering::SeqCst) {
            self.has_commits.store(true, Ordering::SeqCst);
            self.schedule_dispatch();
        }
    }

    fn schedule_dispatch(self: &Arc<Self>) {
        self.schedule(
            |this| &this.is_scheduled,
            BATCH_DELAY,
            |this, context| {
                this.has_commits.store(false, Ordering::SeqCst);
                this.dispatch(context, |_| ());
                this.is_scheduled.store(false, Ordering::SeqCst);
                if this.has_commits.load(Ordering::SeqCst) {
                    this.schedule_dispatch();
                }
            },
        );
    }

    fn schedule_expiry(self: &Arc<Self>) {
        self.schedule(
            |this| &this.is_expiry_scheduled,
            LEASE,
            |this, context| {
                this.dispatch(context, |all| all.expire(&context.waiters));
                this.is_expiry_scheduled.store(false, Ordering::SeqCst);
                if this.is_recording.load(Ordering::SeqCst) {
                    this.schedule_expiry();
                }
            },
        );
    }

    /// Sets a flag and runs `job` after `delay`, unless the flag is set. The job clears it.
    fn schedule(
        self: &Arc<Self>,
        flag: fn(&Self) -> &AtomicBool,
        delay: Duration,
        job: fn(&Arc<Self>, &Context),
    ) {
        if flag(self).swap(true, Ordering::SeqCst) {
            return;
        }
        let this = Arc::downgrade(self);
        let is_queued = self.jobs.spawn_at(Instant::now() + delay, move || {
            let Some(this) = this.upgrade() else { return };
            let context = this.context.lock().upgrade();
            match context {
                Some(context) => job(&this, &context),
                None => flag(&this).store(false, Ordering::SeqCst),
            }
        });
        if !is_queued {
            flag(self).store(false, Ordering::SeqCst);
        }
    }

    /// Tests the recorded commits, and then runs `work`.
    fn dispatch<T>(&self, context: &Context, work: impl FnOnce(&mut Subscriptions) -> T) -> T {
        let mut all = lock(&self.subscriptions);
        self.is_recording.store(true, Ordering::SeqCst);
        let commits = context
            .store
            .take_commits()
            .filter(|_| !context.is_outdated());
        // The queries report a failure themselves, when they run again.
        if commits.is_none_or(|commits| all.invalidate(context, commits).is_err()) {
            all.clear(&context.waiters);
        }
        let output = work(&mut all);
        if all.is_empty() {
            context.store.stop_recording();
            // A successor may be recording in another file.
            self.is_recording
                .store(context.is_outdated(), Ordering::SeqCst);
        }
        output
    }
}

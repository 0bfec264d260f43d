//! CPU quotas: token buckets that throttle expensive and failing requests under contention.
//!
//! A request is charged for the time of its polls and of its blocking work. The first millisecond of one that succeeds is free, so
//! ordinary requests are never paused by their own cost. `docs/design/server.md` has the reasons.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bonsaidb_engine::sync::lock;
use bonsaidb_local::internal::{CpuMeter, with_cpu_meter};
use tokio::time::{Instant, sleep_until};

use super::Quota;

/// The time of a successful request that is not charged.
const FREE_TIME: Duration = Duration::from_millis(1);
/// The approximate cost of a request outside its polls: system calls, TLS and HTTP.
const OVERHEAD: Duration = Duration::from_micros(100);
/// At this many short requests of others, for each second and core, the server counts as fully contended.
const CONTENDED_RATE: f64 = 80.;
/// The sampling interval of that rate.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);
/// The cost multiplier of an identity's CPU time, at low and at full contention: 10 limits it to a tenth of all cores.
/// Without contention there is no limit.
const IDENTITY_COST: [f64; 2] = [1., 10.];
/// The cost multiplier of the budget that all [offenders](ALLOWANCE) share. It also applies without contention.
const OFFENDER_COST: [f64; 2] = [4., 25.];
/// The debt that is tolerated without throttling, and the maximum debt.
const BURST: Duration = Duration::from_millis(250);
const DEBT_MAX: Duration = Duration::from_secs(5);
/// The CPU time per period for an address without permissions. An address that exceeds it is an *offender*.
const ALLOWANCE: Duration = Duration::from_millis(5);
const ALLOWANCE_PERIOD: Duration = Duration::from_secs(10);

/// A token bucket, kept as the time at which its debt is paid.
#[derive(Debug)]
pub struct Budget {
    state: Mutex<State>,
    /// A hint that lets polls skip the lock.
    may_be_throttled: AtomicBool,
    /// Throttled work resumes in FIFO order, and only the first waiter has a timer.
    queue: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct State {
    paid_at: Instant,
    /// The time of the last sample, and the count of other principals' requests then.
    sample: (Instant, u64),
    /// The load from other principals, from 0 (idle) to 1 (fully contended).
    contention: f64,
}

impl Budget {
    pub(super) fn new(served: u64) -> Self {
        let now = Instant::now();
        let state = State {
            paid_at: now,
            sample: (now, served),
            contention: 0.,
        };
        Self {
            state: Mutex::new(state),
            may_be_throttled: AtomicBool::new(false),
            queue: tokio::sync::Mutex::default(),
        }
    }

    /// Charges `time`, multiplied by `cost(contention)`. `served` counts the short requests of other principals.
    fn charge(&self, time: Duration, served: u64, cores: f64, cost: impl FnOnce(f64) -> f64) {
        let (mut state, now) = (lock(&self.state), Instant::now());
        let (since, before) = state.sample;
        if now >= since + SAMPLE_INTERVAL {
            let count = u32::try_from(served.saturating_sub(before)).unwrap_or(u32::MAX);
            state.contention =
                (f64::from(count) / (now - since).as_secs_f64() / CONTENDED_RATE / cores).min(1.);
            state.sample = (now, served);
        }
        let debt = time.min(DEBT_MAX).mul_f64(cost(state.contention) / cores);
        state.paid_at = (state.paid_at.max(now) + debt).min(now + DEBT_MAX);
        if state.paid_at > now + BURST {
            self.may_be_throttled.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the end of the current pause, if any.
    fn paused_until(&self) -> Option<Instant> {
        let (state, now) = (lock(&self.state), Instant::now());
        let left = state
            .paid_at
            .saturating_duration_since(now)
            .saturating_sub(BURST);
        // Until the debt is paid, work proceeds one poll at a time.
        self.may_be_throttled
            .store(state.paid_at > now, Ordering::Relaxed);
        (!left.is_zero()).then(|| now + left)
    }

    /// Waits for the end of the pause. The guard holds back the next waiter until this one is charged.
    pub async fn wait(&self) -> tokio::sync::MutexGuard<'_, ()> {
        let first = self.queue.lock().await;
        while let Some(until) = self.paused_until() {
            sleep_until(until).await;
        }
        first
    }

    fn if_throttled(&self) -> Option<&Self> {
        self.may_be_throttled
            .load(Ordering::Relaxed)
            .then_some(self)
    }
}

fn interpolate([least, most]: [f64; 2], contention: f64) -> f64 {
    least + (most - least) * contention
}

impl Quota {
    /// Whether a request may run at once: the principal has processor time, and capacity for a response.
    pub(crate) fn is_available(&self) -> bool {
        self.budget.if_throttled().is_none() && self.has_capacity()
    }

    pub(super) fn has_debt(&self) -> bool {
        lock(&self.budget.state)
            .paid_at
            .max(*lock(&self.allowance_full_at))
            > Instant::now()
    }

    pub(super) fn charge(&self, time: Duration) {
        let pools = &self.pools;
        let served_to_others = pools
            .served
            .load(Ordering::Relaxed)
            .saturating_sub(self.served.load(Ordering::Relaxed));
        self.budget
            .charge(time, served_to_others, pools.cores, |contention| {
                if contention > 0. {
                    interpolate(IDENTITY_COST, contention)
                } else {
                    0.
                }
            });
    }

    /// Charges the time that `meter` has counted without a quota to the address of a client without permissions.
    pub fn charge_unprivileged(&self, meter: &Meter) {
        let time = Duration::from_nanos(meter.nanoseconds.swap(0, Ordering::Relaxed)) + OVERHEAD;
        let (mut full_at, now) = (lock(&self.allowance_full_at), Instant::now());
        let debt = ALLOWANCE_PERIOD.mul_f64(time.div_duration_f64(ALLOWANCE).min(2.));
        *full_at = ((*full_at).max(now) + debt).min(now + 2 * ALLOWANCE_PERIOD);
        if *full_at > now + ALLOWANCE_PERIOD {
            let pools = &self.pools;
            let served = pools.served.load(Ordering::Relaxed);
            pools
                .offenders
                .charge(time, served, pools.cores, |contention| {
                    interpolate(OFFENDER_COST, contention)
                });
        }
    }

    /// The budget that this address has to wait for, if it is an offender.
    pub fn penalty_budget(&self) -> Option<&Budget> {
        self.pools
            .offenders
            .if_throttled()
            .filter(|_| *lock(&self.allowance_full_at) > Instant::now() + ALLOWANCE_PERIOD)
    }
}

/// The processor time of one request. It is charged to a quota once one is assigned.
#[derive(Debug, Default)]
pub struct Meter {
    quota: OnceLock<Arc<Quota>>,
    nanoseconds: AtomicU64,
    /// Set when the request is cancelled. Its blocking work may continue, and holds a reference to the meter.
    is_cancelled: AtomicBool,
}

/// A guard for a request in flight. Dropping it marks the request as cancelled.
#[derive(Debug)]
pub struct InFlight<'a>(&'a Meter);

impl InFlight<'_> {
    pub fn end(self, gets_free_time: bool) {
        self.0.end(gets_free_time);
        std::mem::forget(self);
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        if let Some(quota) = self.0.quota()
            && !self.0.is_cancelled.swap(true, Ordering::Relaxed)
        {
            quota.cancelled.fetch_add(1, Ordering::Relaxed);
            self.0.end(false);
        }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        if let Some(quota) = self.quota.get().filter(|_| *self.is_cancelled.get_mut()) {
            quota.cancelled.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Meter {
    pub fn of(quota: &Arc<Quota>) -> Arc<Self> {
        let meter = Self::default();
        meter.assign(Arc::clone(quota));
        Arc::new(meter)
    }

    pub fn assign(&self, quota: Arc<Quota>) -> &Arc<Quota> {
        self.quota.get_or_init(|| quota)
    }

    /// Ends this poll if the quota is spent, so that [`run`](Self::run) pauses. A request could end in the poll that assigns its quota.
    pub async fn yield_if_throttled(&self) {
        if self
            .quota()
            .is_some_and(|quota| quota.budget.if_throttled().is_some())
        {
            tokio::task::yield_now().await;
        }
    }

    pub fn quota(&self) -> Option<&Arc<Quota>> {
        self.quota.get()
    }

    pub const fn begin(&self) -> InFlight<'_> {
        InFlight(self)
    }

    /// Calls `work`, and counts its time.
    pub fn measure<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        with_cpu_meter(&(Arc::clone(self) as _), work)
    }

    /// Runs `work`, and pauses it whenever the quota is spent.
    pub fn run<'a, F: Future + ?Sized>(
        self: &'a Arc<Self>,
        mut work: Pin<&'a mut F>,
    ) -> impl Future<Output = F::Output> + 'a {
        throttled(
            || self.quota()?.budget.if_throttled(),
            move |context| self.measure(|| work.as_mut().poll(context)),
        )
    }

    /// Ends the request. The free time applies only to a successful request that is not a login.
    pub(super) fn end(&self, gets_free_time: bool) {
        let Some(quota) = self.quota() else { return };
        let time = Duration::from_nanos(self.nanoseconds.load(Ordering::Relaxed));
        quota.pools.ended.fetch_add(1, Ordering::Relaxed);
        if !gets_free_time {
            quota.charge(time.min(FREE_TIME) + OVERHEAD);
        } else if time < FREE_TIME {
            quota.served.fetch_add(1, Ordering::Relaxed);
            quota.pools.served.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl CpuMeter for Meter {
    fn add(&self, time: Duration) {
        let before = self
            .nanoseconds
            .fetch_add(time.as_nanos().try_into().unwrap_or(0), Ordering::Relaxed);
        let charged = (Duration::from_nanos(before) + time)
            .saturating_sub(FREE_TIME)
            .min(time);
        if let Some(quota) = self.quota().filter(|_| !charged.is_zero()) {
            quota.charge(charged);
        }
    }
}

/// Calls `poll` until it is ready. Before each call, it waits for the budget that `pause` returns.
pub(crate) fn throttled<'a, T>(
    pause: impl Fn() -> Option<&'a Budget>,
    mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
) -> impl Future<Output = T> {
    let mut paused = None;
    poll_fn(move |context| {
        if paused.is_none() {
            paused = pause().map(|budget| Box::pin(budget.wait()));
        }
        let _first = match &mut paused {
            Some(waiting) => Some(ready!(waiting.as_mut().poll(context))),
            None => None,
        };
        paused = None;
        poll(context)
    })
}

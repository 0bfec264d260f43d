//! A wall-clock timer on the job pool, which runs one task at the earliest requested time. Runs never overlap.

use std::sync::Arc;
use std::time::{Duration, Instant};

pub use bonsaidb_store::environment::unix_time as now;

use crate::jobs::Jobs;
use crate::sync::Latch;

/// Times are rounded up to this, so that one run serves many requests.
const TICK_NANOS: u32 = 100_000_000;
/// The longest sleep. The pool's clock misses a suspension of the machine, and changes of the wall clock.
const SLEEP_MAX: Duration = Duration::from_secs(10);

/// A task, which returns the time of its next run.
type Task = Arc<dyn Fn() -> Option<Duration> + Send + Sync>;

/// The timer. It stops when it is dropped.
pub struct Alarm {
    jobs: Arc<Jobs>,
    state: Latch<State>,
}

#[derive(Default)]
struct State {
    task: Option<Task>,
    due: Option<Duration>,
    /// The time of the queued job that counts. Other queued jobs are obsolete.
    wakes_at: Option<Instant>,
    is_running: bool,
}

impl Alarm {
    pub fn new(jobs: Arc<Jobs>) -> Arc<Self> {
        Arc::new(Self {
            jobs,
            state: Latch::default(),
        })
    }

    /// Installs or replaces the task, and schedules its first run.
    pub fn start(self: &Arc<Self>, task: Task) {
        self.state.lock().task = Some(task);
        self.request(Duration::ZERO);
    }

    /// Ensures that a run starts after this call, and at about `time` since the Unix epoch at the latest.
    pub fn request(self: &Arc<Self>, time: Duration) {
        let rest = TICK_NANOS - time.subsec_nanos() % TICK_NANOS;
        let time = time.saturating_add(Duration::new(0, rest));
        let mut state = self.state.lock();
        let is_earlier = state.due.is_none_or(|due| time < due);
        if state.task.is_some() && (is_earlier || state.wakes_at.is_none()) {
            state.due = Some(state.due.map_or(time, |due| due.min(time)));
            self.queue(&mut state);
        }
    }

    fn queue(self: &Arc<Self>, state: &mut State) {
        let Some(due) = state.due.filter(|_| !state.is_running) else {
            return;
        };
        let at = Instant::now() + due.saturating_sub(now()).min(SLEEP_MAX);
        if state.wakes_at.is_none_or(|queued| at < queued) {
            state.wakes_at = Some(at);
            let this = Arc::downgrade(self);
            let job = move || this.upgrade().map_or((), |this| this.wake(at));
            if !self.jobs.spawn_at(at, job) {
                state.wakes_at = None; // Any later request tries again.
            }
        }
    }

    fn wake(self: &Arc<Self>, at: Instant) {
        let mut state = self.state.lock();
        if state.wakes_at.take_if(|queued| *queued == at).is_none() {
            return;
        }
        if state.due.take_if(|due| *due <= now()).is_some() {
            state.is_running = true;
            let task = state.task.clone();
            drop(state);
            if let Some(next) = task.and_then(|task| task()) {
                self.request(next);
            }
            state = self.state.lock();
            state.is_running = false;
        }
        self.queue(&mut state);
    }
}

//! A simulated process: a Tokio runtime with a paused clock, its blocking threads, and its random numbers. It runs only
//! when the driver says so. Dropping it kills all its tasks.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use bonsaidb_store::environment::{Simulator, set_simulator};
use bonsaidb_testkit::disk::Random;
use tokio::runtime::{Handle, Runtime};
use tokio::task::JoinHandle;
use tokio::time::{Instant, advance, sleep, sleep_until};

use super::lockstep::{self, Coroutine, Work, Yield};
use crate::lock;
use crate::simulation::runtime::{number, paused_runtime, pick, scheduling_delay, up_to_ms};

/// The Unix time at which each simulation begins.
const BEGIN: Duration = Duration::from_secs(1_800_000_001);
/// The interval at which a blocked thread checks its condition.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct Process {
    runtime: Option<Runtime>,
    environment: Arc<Environment>,
    /// The time that its clock should show.
    now: Instant,
    /// The rate of its clock. Leases allow for a difference of 10 %.
    rate_percent: u32,
    /// The remaining time for which it is stopped, as by `SIGSTOP`.
    pub stall: Duration,
}

struct Environment {
    this: Weak<Self>,
    runtime: Handle,
    /// Its own, since Tokio drops the tasks of a killed process in no fixed order.
    random: Mutex<Random>,
    idle_threads: Mutex<Vec<Coroutine>>,
    /// Both clocks at the start.
    started: (Instant, Duration),
    host: usize,
}

impl Process {
    pub fn start(host: usize, time: Duration) -> Self {
        let runtime = paused_runtime();
        let now = runtime.block_on(async { Instant::now() });
        let environment = Arc::new_cyclic(|this| Environment {
            this: this.clone(),
            runtime: runtime.handle().clone(),
            random: Mutex::new(Random::new(number())),
            idle_threads: Mutex::default(),
            started: (now, BEGIN + time + up_to_ms(60_000)),
            host,
        });
        Self {
            runtime: Some(runtime),
            environment,
            now,
            rate_percent: pick(&[96, 100, 104]),
            stall: Duration::ZERO,
        }
    }

    /// Lets `time` pass. The clock also runs during a stall.
    pub fn run_for(&mut self, time: Duration) {
        self.now += time * self.rate_percent / 100;
        let was_stalled = !self.stall.is_zero();
        self.stall = self.stall.saturating_sub(time);
        if let Some(runtime) = self.runtime.as_ref().filter(|_| self.stall.is_zero()) {
            let run = async {
                if was_stalled {
                    advance(self.now - Instant::now()).await;
                }
                sleep_until(self.now).await;
            };
            self.enter(|| runtime.block_on(run));
        }
    }

    /// Runs `work` with the clock of this process. It must not wait.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        self.environment.enter(work)
    }

    pub fn spawn<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.environment.runtime.spawn(Box::pin(task))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let runtime = self.runtime.take();
        self.enter(|| drop(runtime));
    }
}

impl Environment {
    fn enter<T>(self: &Arc<Self>, work: impl FnOnce() -> T) -> T {
        let _entered = (
            self.runtime.enter(),
            tracing::info_span!("on", host = self.host).entered(),
        );
        set_simulator(Some(Arc::clone(self) as _));
        let output = work();
        set_simulator(None);
        output
    }
}

impl Simulator for Environment {
    fn spawn(&self, work: Work) {
        let this = self.this.upgrade().unwrap();
        let environment = Arc::clone(&this);
        let mut work = Some(Box::new(move || environment.enter(work)) as Work);
        self.runtime.spawn(async move {
            scheduling_delay().await;
            let mut thread = lock(&this.idle_threads)
                .pop()
                .unwrap_or_else(Coroutine::new);
            while thread.run(work.take()) == Yield::Paused {
                sleep(POLL_INTERVAL).await;
            }
            lock(&this.idle_threads).push(thread);
        });
    }

    fn pause(&self) {
        lockstep::pause();
    }

    fn random(&self) -> u64 {
        lock(&self.random).number()
    }

    fn unix_time(&self) -> Duration {
        self.started.1 + self.started.0.elapsed()
    }
}

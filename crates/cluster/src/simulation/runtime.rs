//! The async runtime of Raft groups in unit tests. During a simulation it is single-threaded, and a seed determines all
//! randomness. The harness that runs a simulation for many seeds is here too.

use std::cell::{Cell, RefCell};
use std::hash::{BuildHasher, RandomState};
use std::panic;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Once};
use std::thread;
use std::time::Duration;

use bonsaidb_store::environment::simulator;
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::seeds;
use futures_util::FutureExt;
use openraft::rt::deterministic_rng::DeterministicRng;
use openraft::{AsyncRuntime, TokioRuntime};
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinError, JoinHandle, yield_now};
use tokio::time::{sleep, timeout};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

use crate::raft::LogSyncer;

thread_local! {
    /// Set while this thread simulates.
    static RANDOM: RefCell<Option<Random>> = const { RefCell::new(None) };
    /// Tokio catches the panics of tasks, so a hook records them.
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

tokio::task_local! {
    /// Whether the syncs of a machine's Raft logs hang, for the task that starts its node.
    pub(super) static HOLDS_SYNCS: Arc<AtomicBool>;
}

/// Runs one history of Raft groups.
pub(super) fn simulate<T>(seed: u64, history: impl Future<Output = T>) -> T {
    let limited = async { timeout(Duration::from_secs(500), history).await };
    seeded(seed, || paused_runtime().block_on(limited)).expect("4: the history does not end")
}

/// Runs a history with the random numbers of a seed. A replayed seed prints the log.
pub(super) fn seeded<T>(seed: u64, history: impl FnOnce() -> T) -> T {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        if std::env::var_os("BONSAIDB_SEED").is_some() {
            let log = tracing_subscriber::fmt::layer()
                .without_time()
                .with_ansi(false)
                .with_test_writer();
            let targets = std::env::var("RUST_LOG")
                .ok()
                .and_then(|text| text.parse().ok());
            let own = || Targets::new().with_target("bonsaidb", tracing::Level::DEBUG);
            let targets = targets.unwrap_or_else(own);
            let _ = tracing_subscriber::registry()
                .with(log)
                .with(targets)
                .try_init();
        }
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            HAS_PANICKED.set(true);
            print(panic);
        }));
    });
    HAS_PANICKED.set(false);
    RANDOM.set(Some(Random::new(seed)));
    let outcome = history();
    RANDOM.set(None);
    assert_no_panic();
    outcome
}

pub(super) fn assert_no_panic() {
    assert!(!HAS_PANICKED.get(), "5: a task has panicked");
}

pub(super) fn paused_runtime() -> tokio::runtime::Runtime {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().unwrap()
}

/// Takes the result of a task, if it has ended.
pub(super) fn try_join<T>(task: &mut JoinHandle<T>) -> Option<Result<T, JoinError>> {
    task.is_finished().then(|| task.now_or_never())?
}

/// Runs `test` on all cores with each of the [`seeds`], and names those that fail.
pub(super) fn with_seeds<T: Send>(count: u64, test: impl Fn(u64) -> T + Sync) -> Vec<T> {
    let seeds = std::sync::Mutex::new(seeds(count));
    let run = |seed| {
        panic::catch_unwind(panic::AssertUnwindSafe(|| test(seed))).unwrap_or_else(|_| {
            *seeds.lock().unwrap() = 0..0;
            panic!("failed with seed {seed}; replay with BONSAIDB_SEED={seed}")
        })
    };
    let work = || {
        std::iter::from_fn(|| seeds.lock().unwrap().next())
            .map(run)
            .collect::<Vec<_>>()
    };
    thread::scope(|scope| {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let threads = (0..cores).map(|_| scope.spawn(work)).collect::<Vec<_>>();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    })
}

fn with_random<T>(draw: impl FnOnce(&mut Random) -> T) -> Option<T> {
    match simulator() {
        Some(process) => Some(draw(&mut Random::new(process.random()))),
        None => RANDOM.with_borrow_mut(|random| random.as_mut().map(draw)),
    }
}

/// Returns seeded bytes, or `None` outside of a simulation.
pub(crate) fn bytes<const N: usize>() -> Option<[u8; N]> {
    with_random(|random| [(); N].map(|()| random.number().to_le_bytes()[0]))
}

pub(super) fn number() -> u64 {
    with_random(Random::number).unwrap_or_else(|| RandomState::new().hash_one(0))
}

pub(super) fn below(end: usize) -> usize {
    with_random(|random| random.below(end)).expect("this thread simulates")
}

pub(super) fn chance(percent: usize) -> bool {
    below(100) < percent
}

pub(super) fn pick<T: Copy>(choices: &[T]) -> T {
    choices[below(choices.len())]
}

pub(super) fn up_to_ms(most: u64) -> Duration {
    Duration::from_millis(number() % (most + 1))
}

/// Does blocking work. In a simulation, other tasks run before and after it.
pub(crate) async fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, JoinError> {
    if let Some(process) = simulator() {
        let (sender, done) = oneshot::channel();
        process.spawn(Box::new(|| drop(sender.send(work()))));
        return Ok(done.await.expect("5: blocking work does not panic"));
    } else if RANDOM.with_borrow(Option::is_none) {
        return tokio::task::spawn_blocking(work).await;
    }
    scheduling_delay().await;
    let done = work();
    yield_now().await;
    Ok(done)
}

/// Waits as long as a thread may take to start.
pub(super) async fn scheduling_delay() {
    if chance(10) {
        sleep(up_to_ms(20)).await;
    }
}

/// Blocks the calling thread on a future. A simulation goes on meanwhile.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let Some(process) = simulator() else {
        return bonsaidb_core::internal::request::block_on(future);
    };
    let mut future = std::pin::pin!(future);
    loop {
        match future.as_mut().now_or_never() {
            Some(output) => return output,
            None => process.pause(),
        }
    }
}

/// The time of a sync on a random disk.
pub(crate) fn sync_time() -> Duration {
    Duration::from_millis(pick(&[1, 1, 4, 20]))
}

/// Starts a task in place of the thread that syncs the Raft logs.
pub(crate) fn log_syncer(sync_time: Duration) -> LogSyncer {
    let (sender, mut flushes) = mpsc::unbounded_channel();
    let is_held = HOLDS_SYNCS.try_with(Arc::clone).unwrap_or_default();
    let syncer = LogSyncer::new(move |flush| _ = sender.send(flush));
    tokio::spawn(async move {
        let mut batch = Vec::new();
        while flushes.recv_many(&mut batch, usize::MAX).await > 0 {
            sleep(sync_time).await;
            while is_held.load(Ordering::Relaxed) {
                sleep(Duration::from_millis(50)).await;
            }
            batch.drain(..).for_each(|flush| flush());
        }
    });
    syncer
}

type Seeded = DeterministicRng<TokioRuntime>;
pub(crate) type SeededRng = <Seeded as AsyncRuntime>::ThreadLocalRng;

/// The random numbers of openraft. Even its unused timers affect the order of tasks.
pub(crate) fn seeded_rng() -> SeededRng {
    let seeded = Seeded::scope(number(), async { Seeded::thread_rng() });
    seeded.now_or_never().expect("it waits for nothing")
}

//! Password hashing and verification, on a small low-priority thread pool so that logins cannot starve requests.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use argon2::{Argon2, Params, Version};
use bonsaidb_core::circulate::flume::{self, Receiver};
use bonsaidb_core::connection::SensitiveString;

use crate::config::{ArgonConfiguration, ArgonParams, TimedArgonParams};
use crate::jobs::Jobs;
use crate::limiter::Limiter;
use crate::{Error, Result};

/// The longest password, in bytes.
pub const PASSWORD_BYTES_MAX: usize = 4_096;

/// The queue limit. Beyond it the oldest job is shed, which its caller reports as too many logins.
const QUEUE_MAX: usize = 1_000;
/// The failures tolerated before an address is deprioritized. None are tolerated while more than [`BACKLOG`] jobs wait.
const TOLERATED_FAILURES: u32 = 1;
const BACKLOG: usize = 16;
/// The niceness of hashing threads. Against one busy thread, they get a tenth and a thirtieth of a core.
const NICENESS: i32 = 10;
const SUSPECT_NICENESS: i32 = 15;
/// After a wrong password, a thread with queued jobs pauses for this multiple of the hash time, up to a limit. A low
/// priority is not enough: a request that has waited for the disk then waits for the end of the hasher's time slice.
const PAUSE_FACTOR: u32 = 4;
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// The iteration count at which calibration starts.
const ITERATIONS_MIN: u32 = 2;

/// Hashes and checks the passwords of one storage.
pub struct Passwords {
    jobs: Jobs,
    /// One thread for the attempts of addresses that keep failing, so that others do not queue behind them.
    suspect_jobs: Jobs,
    configuration: ArgonConfiguration,
    /// The calibrated parameters.
    calibrated: OnceLock<Params>,
    is_prepared: AtomicBool,
    pub limiter: Limiter,
}

/// The result of verifying a password.
#[derive(Debug, Default)]
pub struct Verification {
    pub is_correct: bool,
    /// A stronger hash, if the password is correct and its stored hash is weak.
    pub new_hash: Option<SensitiveString>,
}

impl Passwords {
    pub fn new(configuration: ArgonConfiguration) -> Self {
        let threads = usize::try_from(configuration.hashers).unwrap_or(1);
        Self {
            jobs: Jobs::lifo(threads),
            suspect_jobs: Jobs::lifo(1),
            configuration,
            calibrated: OnceLock::new(),
            is_prepared: AtomicBool::new(false),
            limiter: Limiter::default(),
        }
    }

    /// Hashes a new password.
    pub fn hash(
        self: &Arc<Self>,
        password: SensitiveString,
    ) -> Result<Receiver<Result<SensitiveString>>> {
        let max = PASSWORD_BYTES_MAX;
        if password.len() > max {
            return Err(failed(format!("a password may have at most {max} bytes")));
        }
        Ok(self.run(
            Instant::now(),
            None,
            |_| false,
            move |passwords| passwords.compute_hash(&password),
        ))
    }

    /// Verifies a password against `stored`, not before `due`. With `has_password` false, it does the same work and always
    /// fails, to prevent user enumeration by timing. Without `stored`, it computes a new hash instead.
    pub fn check(
        self: &Arc<Self>,
        due: Instant,
        address: Option<IpAddr>,
        password: SensitiveString,
        stored: Option<SensitiveString>,
        has_password: bool,
    ) -> Receiver<Result<Verification>> {
        let is_wrong = |checked: &Result<Verification, _>| {
            checked.as_ref().is_ok_and(|checked| !checked.is_correct)
        };
        self.run(due, address, is_wrong, move |passwords| {
            let Some(stored) = stored else {
                passwords.compute_hash(&password)?;
                return Ok(Verification::default());
            };
            let stored = PasswordHash::new(&stored).map_err(failed)?;
            let verified = Argon2::default().verify_password(password.as_bytes(), &stored);
            let is_correct = verified.is_ok() && has_password;
            let is_weak = is_correct && passwords.is_weak(&stored);
            let new_hash = is_weak
                .then(|| passwords.compute_hash(&password))
                .transpose()?;
            Ok(Verification {
                is_correct,
                new_hash,
            })
        })
    }

    /// Schedules `work` at `due`. It is skipped if the receiver is dropped by then.
    fn run<T: Send + 'static>(
        self: &Arc<Self>,
        due: Instant,
        address: Option<IpAddr>,
        is_wrong: fn(&T) -> bool,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Receiver<T> {
        self.jobs.shed_at(QUEUE_MAX);
        let (sender, receiver) = flume::bounded(1);
        let this = Arc::clone(self);
        self.jobs.spawn_at(due, move || {
            // Decided only now, because earlier attempts may have failed meanwhile.
            let tolerated = if this.jobs.has_waiting(BACKLOG) {
                0
            } else {
                TOLERATED_FAILURES
            };
            let is_suspect =
                address.is_some_and(|address| this.limiter.failures_of(address) > tolerated);
            let passwords = Arc::clone(&this);
            let job = move || {
                bonsaidb_store::platform::machine::lower_thread_priority(if is_suspect {
                    SUSPECT_NICENESS
                } else {
                    NICENESS
                });
                if !sender.is_disconnected() {
                    let (begun, outcome) = (Instant::now(), work(&passwords));
                    let is_wrong = is_wrong(&outcome);
                    let _ = sender.send(outcome); // The receiver may have been dropped.
                    let jobs = if is_suspect {
                        &passwords.suspect_jobs
                    } else {
                        &passwords.jobs
                    };
                    if is_wrong && jobs.has_waiting(1) {
                        pause(jobs, (begun.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX));
                    }
                }
            };
            if is_suspect {
                this.suspect_jobs.shed_at(QUEUE_MAX);
                this.suspect_jobs.spawn(job);
            } else {
                job();
            }
        });
        receiver
    }

    pub fn stop(&self) {
        self.jobs.stop();
        self.suspect_jobs.stop();
    }

    /// Calibrates in the background, so that the first password need not wait for it. Returns false if repeated.
    pub fn prepare(self: &Arc<Self>) -> bool {
        if self.is_prepared.swap(true, Ordering::Relaxed) {
            return false;
        }
        let this = Arc::clone(self);
        // Setting a password reports any error.
        self.jobs.spawn(move || drop(this.params()));
        true
    }

    fn params(&self) -> Result<Params> {
        let timed = match &self.configuration.params {
            ArgonParams::Params(params) => return params.build().map_err(failed),
            ArgonParams::Timed(timed) => timed,
        };
        if self.calibrated.get().is_none() {
            let _ = self.calibrated.set(self.calibrate(timed)?); // Another thread may have won.
        }
        Ok(self.calibrated.get().cloned().unwrap_or_default())
    }

    fn compute_hash(&self, password: &SensitiveString) -> Result<SensitiveString> {
        let params = self.params()?;
        let mut salt = [0; 16];
        getrandom::fill(&mut salt).map_err(failed)?;
        let hash = self
            .argon(params)
            .hash_password_with_salt(password.as_bytes(), &salt);
        let hash: PasswordHash = hash.map_err(failed)?;
        Ok(hash.to_string().into())
    }

    fn argon(&self, params: Params) -> Argon2<'static> {
        Argon2::new(self.configuration.algorithm, Version::V0x13, params)
    }

    /// Finds the number of iterations that take the wanted time.
    fn calibrate(&self, timed: &TimedArgonParams) -> Result<Params> {
        let mut iterations = ITERATIONS_MIN;
        loop {
            let params = Params::new(timed.ram_per_hasher / 1024, iterations, timed.lanes, None);
            let params = params.map_err(failed)?;
            let (begin, mut hash) = (Instant::now(), [0; Params::DEFAULT_OUTPUT_LEN]);
            let argon = self.argon(params.clone());
            let hashed = argon.hash_password_into(b"measured", b"as it would be", &mut hash);
            hashed.map_err(failed)?;
            let elapsed = begin.elapsed();
            if elapsed >= timed.minimum_duration {
                return Ok(params);
            }
            iterations = next_iterations(iterations, elapsed, timed.minimum_duration);
        }
    }

    /// Whether a hash is cheaper than configured. Calibrated iterations are ignored, because they vary.
    fn is_weak(&self, stored: &PasswordHash) -> bool {
        let Ok(used) = Params::try_from(stored) else {
            return true;
        };
        let wanted = match &self.configuration.params {
            ArgonParams::Params(params) => match params.build() {
                Ok(params) => (params.m_cost(), params.t_cost()),
                Err(_) => return false,
            },
            ArgonParams::Timed(timed) => (timed.ram_per_hasher / 1024, 0),
        };
        used.m_cost() < wanted.0 || used.t_cost() < wanted.1
    }
}

/// Extrapolates the iteration count for the `wanted` duration, plus 5 %.
fn next_iterations(iterations: u32, elapsed: Duration, wanted: Duration) -> u32 {
    let ratio = wanted.as_secs_f64() / elapsed.as_secs_f64().max(1e-6) * 1.05;
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)] // saturates
    let next = (f64::from(iterations) * ratio) as u32;
    next.max(iterations.saturating_add(1))
}

/// Sleeps, but does not hold up closing.
fn pause(jobs: &Jobs, time: Duration) {
    let end = Instant::now() + time;
    while jobs.check_open().is_ok()
        && let Some(left) = end.checked_duration_since(Instant::now())
    {
        std::thread::sleep(left.min(Duration::from_millis(50)));
    }
}

fn failed(error: impl std::fmt::Display) -> Error {
    Error::password_hashing(error)
}

bonsaidb_core::internal::debug_fields!(self => Passwords {});

#[cfg(test)]
mod tests {
    use super::*;

    fn with(iterations: u32) -> Arc<Passwords> {
        let mut configuration = ArgonConfiguration::for_this_machine();
        let mut params = argon2::ParamsBuilder::new();
        params.m_cost(16).p_cost(1).t_cost(iterations);
        configuration.params = ArgonParams::Params(params);
        Arc::new(Passwords::new(configuration))
    }

    fn check(passwords: &Arc<Passwords>, password: &str, hash: &SensitiveString) -> Verification {
        let checked = passwords.check(
            Instant::now(),
            None,
            password.into(),
            Some(hash.clone()),
            true,
        );
        checked.recv().unwrap().unwrap()
    }

    #[test]
    fn weaker_hashes_are_renewed() {
        let (weak, strong) = (with(1), with(3));
        let hash = weak.hash("secret".into()).unwrap().recv().unwrap().unwrap();
        let checked = check(&weak, "secret", &hash);
        assert!(checked.is_correct && checked.new_hash.is_none());
        let checked = check(&strong, "wrong", &hash);
        assert!(!checked.is_correct && checked.new_hash.is_none());
        let new_hash = check(&strong, "secret", &hash).new_hash.unwrap();
        assert!(new_hash.contains("t=3") && hash.contains("t=1"));
        for passwords in [weak, strong] {
            let checked = check(&passwords, "secret", &new_hash);
            assert!(checked.is_correct && checked.new_hash.is_none());
            passwords.stop();
        }
    }

    #[test]
    fn iterations_are_measured() {
        let timed = TimedArgonParams {
            lanes: 1,
            ram_per_hasher: 64 << 10,
            minimum_duration: Duration::from_millis(5),
        };
        let params = with(1).calibrate(&timed).unwrap();
        assert_eq!(params.m_cost(), 64);
        assert!(params.t_cost() >= ITERATIONS_MIN);
        let second = Duration::from_secs(1);
        assert_eq!(next_iterations(2, second / 10, second), 21);
        assert_eq!(next_iterations(2, second, second / 10), 3);
        assert_eq!(next_iterations(u32::MAX, Duration::ZERO, second), u32::MAX);
    }

    /// Returns a hashing pool whose only thread is busy until the sender is dropped.
    fn busy() -> (Arc<Passwords>, flume::Sender<()>) {
        let mut configuration = ArgonConfiguration::for_this_machine();
        configuration.hashers = 1;
        let passwords = Arc::new(Passwords::new(configuration));
        let (started, begun) = flume::bounded(1);
        let (release, released) = flume::bounded::<()>(1);
        let _first = passwords.run(
            Instant::now(),
            None,
            |_| false,
            move |_| {
                started.send(()).unwrap();
                released.recv()
            },
        );
        begun.recv().unwrap();
        (passwords, release)
    }

    /// Regression: in a distributed attack, a valid login waited for one hash per attacking address.
    #[test]
    fn a_login_does_not_wait_behind_a_burst() {
        let (passwords, release) = busy();
        let (sender, receiver) = flume::unbounded();
        let attempt = |number| {
            let sender = sender.clone();
            passwords.run(
                Instant::now(),
                None,
                |_| false,
                move |_| sender.send(number),
            )
        };
        let attempts = (0..=QUEUE_MAX).map(attempt).collect::<Vec<_>>();
        drop(release);
        assert_eq!(receiver.recv(), Ok(QUEUE_MAX));
        assert!(attempts[0].recv().is_err() && attempts[1].recv().is_ok());
        passwords.stop();
    }

    #[test]
    fn cancelled_work_is_skipped() {
        let (passwords, release) = busy();
        let (sender, receiver) = flume::bounded(1);
        drop(passwords.run(Instant::now(), None, |_| false, move |_| sender.send(())));
        drop(release);
        assert!(receiver.recv().is_err());
        passwords.stop();
    }
}

//! The configuration of password hashing with Argon2 (RFC 9106).

use std::thread;
use std::time::Duration;

use argon2::{Algorithm, ParamsBuilder};

/// The parameters of password hashing. [`StorageConfiguration::default`](super::StorageConfiguration) tunes them to
/// this machine.
///
/// Each hash stores its parameters, so a change invalidates no password. A weaker hash is replaced at its user's next
/// login.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ArgonConfiguration {
    /// The number of hashing threads.
    pub hashers: u32,
    /// The variant of Argon2.
    pub algorithm: Algorithm,
    /// The cost of one hash.
    pub params: ArgonParams,
}

/// The cost of one hash.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[must_use]
pub enum ArgonParams {
    /// Exactly these parameters.
    Params(ParamsBuilder),
    /// An iteration count that is calibrated on this machine when the first password is set.
    Timed(TimedArgonParams),
}

/// The parameters of a calibrated hash.
#[derive(Clone, Debug)]
#[must_use]
pub struct TimedArgonParams {
    /// The number of lanes.
    pub lanes: u32,
    /// The memory of one hash, in bytes.
    pub ram_per_hasher: u32,
    /// The minimum duration of one hash.
    pub minimum_duration: Duration,
}

impl ArgonConfiguration {
    pub(crate) fn for_this_machine() -> Self {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let ram = total_ram();
        let most = u64::from(ram / TimedArgonParams::MINIMUM_RAM_PER_HASHER).max(1);
        let hashers = u64::try_from(cores.div_ceil(4)).map_or(most, |hashers| hashers.min(most));
        let hashers = u32::try_from(hashers).unwrap_or(1);
        let ram_per_hasher = if cfg!(debug_assertions) {
            TimedArgonParams::MINIMUM_RAM_PER_HASHER
        } else {
            (ram / 32 / hashers).max(TimedArgonParams::MINIMUM_RAM_PER_HASHER)
        };
        Self {
            hashers,
            algorithm: Algorithm::Argon2id,
            params: ArgonParams::Timed(TimedArgonParams {
                lanes: 4,
                ram_per_hasher,
                minimum_duration: Duration::from_secs(1),
            }),
        }
    }
}

impl TimedArgonParams {
    /// The recommended minimum memory of a hash: 19 MiB, as in the OWASP Password Storage Cheat Sheet.
    pub const MINIMUM_RAM_PER_HASHER: u32 = 19 * 1024 * 1024;
}

impl Default for TimedArgonParams {
    fn default() -> Self {
        Self {
            lanes: 1,
            ram_per_hasher: Self::MINIMUM_RAM_PER_HASHER,
            minimum_duration: Duration::from_secs(1),
        }
    }
}

/// Returns the machine's memory in bytes, up to 4 GiB. Assumes 1 GiB if it is unknown.
fn total_ram() -> u32 {
    let total = bonsaidb_store::platform::machine::memory_bytes().unwrap_or(1 << 30);
    u32::try_from(total).unwrap_or(u32::MAX)
}

//! Adaptive timeouts: the round trips that this node measures to its peers, and the timeouts that follow from them.
//!
//! A sample includes the time for which either node was not scheduled, so starvation counts like distance. A single
//! stall and an outage do not count: they must not slow down the next failover. No safety property rests on this module.

mod clock;
mod silence;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::pin::pin;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tokio::time::{Instant, timeout};

pub(crate) use self::clock::Clock;
use self::silence::Responses;
use crate::{NodeId, lock};

/// The default election timeout on a fast network. A failover then takes less than two seconds.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(1_200);
/// The interval of heartbeats, and the resolution of failure detection.
pub(crate) const TICK: Duration = Duration::from_millis(100);
/// The election timeout grows by this multiple of the delay.
const DELAY_FACTOR: u32 = 4;
const DELAY_MAX: Duration = Duration::from_millis(2_500);
/// The samples of this period count as one, since a stall delays many responses at once.
const BUCKET: Duration = Duration::from_millis(500);
/// The age at which samples expire.
const WINDOW: Duration = Duration::from_secs(15);
/// The number of slowest buckets that are ignored.
const OUTLIERS: usize = 2;
/// The number of successive buckets that show a steady round trip.
const STEADY: usize = 4;
const LOCAL_ROUND_TRIP: Duration = Duration::from_micros(500);

/// The source of all timeouts that wait for a peer.
pub(crate) struct Timing {
    started: Instant,
    links: Mutex<BTreeMap<NodeId, Link>>,
    responses: Mutex<Responses>,
    /// The configured election timeout.
    base_ms: AtomicU32,
    /// The greatest delay of any link.
    delay_ms: AtomicU32,
}

/// The recent samples of one peer, oldest first.
#[derive(Default)]
struct Link {
    buckets: VecDeque<Bucket>,
    /// The longest round trip that recurs.
    delay: Duration,
}

struct Bucket {
    begun: Instant,
    least: Duration,
    most: Duration,
    /// Whether a sample, or the silence before it, has exceeded the election timeout.
    is_outage: bool,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            links: Mutex::default(),
            responses: Mutex::default(),
            base_ms: millis(ELECTION_TIMEOUT).into(),
            delay_ms: 0.into(),
        }
    }
}

impl Timing {
    /// Sets the election timeout of a network without delay.
    pub fn configure(&self, election_timeout: Duration) {
        self.base_ms
            .store(millis(election_timeout), Ordering::Relaxed);
    }

    /// Records the time that a peer took to answer a request that needs no disk.
    pub fn record(&self, node: NodeId, round_trip: Duration) {
        let ends_outage = self.is_silent(node);
        lock(&self.responses).record(node);
        let mut links = lock(&self.links);
        let link = links.entry(node).or_default();
        let is_outage = ends_outage || round_trip > self.timeout_at_delay(link.delay);
        if let Some(bucket) = link
            .buckets
            .back_mut()
            .filter(|last| last.begun.elapsed() < BUCKET)
        {
            bucket.least = bucket.least.min(round_trip);
            bucket.most = bucket.most.max(round_trip);
            bucket.is_outage |= is_outage;
            return;
        }
        link.buckets.push_back(Bucket {
            begun: Instant::now(),
            least: round_trip,
            most: round_trip,
            is_outage,
        });
        links.values_mut().for_each(Link::update);
        links.retain(|_, link| !link.buckets.is_empty());
        let delay = links.values().map(|link| millis(link.delay)).max();
        self.delay_ms.store(delay.unwrap_or(0), Ordering::Relaxed);
    }

    /// The present round trip to a peer, without stalls.
    pub fn round_trip(&self, node: NodeId) -> Option<Duration> {
        lock(&self.links).get(&node)?.round_trip()
    }

    /// Whether the network adds less to a commit than processors and disks do.
    pub fn is_local_network(&self) -> bool {
        let is_local = |link: &Link| {
            link.buckets
                .iter()
                .any(|bucket| bucket.least < LOCAL_ROUND_TRIP)
        };
        lock(&self.links).values().all(is_local)
    }

    /// The longest round trip that recurs with any peer, stalls included.
    pub fn delay(&self) -> Duration {
        Duration::from_millis(self.delay_ms.load(Ordering::Relaxed).into())
    }

    /// The election timeout for the slowest peer.
    pub fn election_timeout(&self) -> Duration {
        self.timeout_at_delay(self.delay())
    }

    /// The longest round trip that recurs with one peer.
    pub fn delay_of(&self, node: NodeId) -> Duration {
        lock(&self.links)
            .get(&node)
            .map_or(Duration::ZERO, |link| link.delay)
    }

    /// The time of the next tick. All groups tick together, so that their heartbeats share packets and wake-ups.
    pub fn next_tick(&self) -> Instant {
        let now = Instant::now();
        let phase = (now - self.started).subsec_nanos() % TICK.subsec_nanos();
        now + TICK - Duration::from_nanos(phase.into())
    }

    /// The election timeout for a peer with this delay.
    pub fn timeout_at_delay(&self, delay: Duration) -> Duration {
        Duration::from_millis(self.base_ms.load(Ordering::Relaxed).into()) + delay * DELAY_FACTOR
    }

    /// Lengthens a timeout that suits a fast network, in proportion to the election timeout.
    pub fn scale(&self, base: Duration) -> Duration {
        base.max(base.saturating_mul(millis(self.election_timeout())) / millis(ELECTION_TIMEOUT))
    }

    /// Awaits a future for the [scaled](Self::scale) time. A stall of this node counts as one [`TICK`].
    pub async fn timeout<T>(
        &self,
        base: Duration,
        future: impl Future<Output = T>,
    ) -> io::Result<T> {
        let (mut future, mut waited) = (pin!(future), Duration::ZERO);
        while waited + TICK / 2 < self.scale(base) {
            if let Ok(output) = timeout(TICK, &mut future).await {
                return Ok(output);
            }
            waited += TICK;
        }
        Err(io::ErrorKind::TimedOut.into())
    }
}

impl Link {
    fn round_trip(&self) -> Option<Duration> {
        self.buckets
            .iter()
            .rev()
            .take(2)
            .map(|bucket| bucket.least)
            .min()
    }

    /// Drops the samples of a long, steady round trip once a short one has followed it. Stalls are irregular and tend
    /// to return, so their samples stay.
    fn forget_past_distance(&mut self) {
        let Some((earlier, latest)) = self.buckets.make_contiguous().split_last_chunk::<STEADY>()
        else {
            return;
        };
        let past = earlier.windows(STEADY).find_map(|run| {
            let least = run.iter().map(|bucket| bucket.least).min()?;
            let band = least..least.saturating_add(least / 2);
            let is_steady = run.iter().all(|bucket| band.contains(&bucket.most));
            let is_over = latest.iter().all(|bucket| bucket.most < least / 4);
            (is_steady && is_over).then_some(band)
        });
        if let Some(band) = past {
            let similar = band.start / 2..band.end;
            self.buckets
                .retain(|bucket| !similar.contains(&bucket.most));
        }
    }

    fn update(&mut self) {
        self.buckets
            .retain(|bucket| bucket.begun.elapsed() < WINDOW);
        self.forget_past_distance();
        let usual = self.buckets.iter().filter(|bucket| !bucket.is_outage);
        let mut peaks = usual.map(|bucket| bucket.most).collect::<Vec<_>>();
        peaks.sort_unstable();
        let peak = peaks.into_iter().nth_back(OUTLIERS);
        let lasting = self.round_trip().filter(|_| self.buckets.len() > 1);
        self.delay = peak.max(lasting).unwrap_or_default().min(DELAY_MAX);
    }
}

fn millis(time: Duration) -> u32 {
    time.as_millis().try_into().unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::{advance, sleep};

    use super::*;

    /// The election timeout after one sample in each bucket.
    async fn timeout_ms(samples_ms: &[u64]) -> u32 {
        let timing = Timing::default();
        for sample in samples_ms {
            timing.record(1, Duration::from_millis(*sample));
            sleep(BUCKET).await;
        }
        assert_eq!(timing.delay_of(2), Duration::ZERO);
        millis(timing.election_timeout())
    }

    #[tokio::test(start_paused = true)]
    async fn distance_and_recurring_stalls_lengthen_the_timeout() {
        assert_eq!(timeout_ms(&[0, 0, 400, 400]).await, 2_800);
        assert_eq!(timeout_ms(&[0, 2_000, 2_000]).await, 9_200);
        assert_eq!(timeout_ms(&[0, 900, 0, 500, 0, 700, 0]).await, 3_200);
        assert_eq!(timeout_ms(&[u64::MAX; 2]).await, 11_200);
    }

    #[tokio::test(start_paused = true)]
    async fn single_stalls_outages_and_old_samples_do_not() {
        assert_eq!(timeout_ms(&[900]).await, 1_200);
        assert_eq!(timeout_ms(&[0, 900, 0, 900]).await, 1_200);
        assert_eq!(timeout_ms(&[0, 3_000].repeat(5)).await, 1_200);
        assert_eq!(timeout_ms(&[[400; 30], [0; 30]].concat()).await, 1_200);
    }

    #[tokio::test(start_paused = true)]
    async fn a_past_distance_is_forgotten_sooner_than_stalls() {
        for (samples, expected) in [([400, 420, 390, 410], 1_200), ([400, 900, 300, 700], 2_800)] {
            assert_eq!(timeout_ms(&[samples, [0; 4]].concat()).await, expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_that_wait_for_the_end_of_an_outage_are_no_stalls() {
        let timing = Timing::default();
        for (ticks, round_trip) in [(5, Duration::ZERO), (25, TICK * 6)].repeat(4) {
            for _ in 0..ticks {
                timing.tick();
                sleep(TICK).await;
            }
            timing.record(1, round_trip);
        }
        assert_eq!(timing.election_timeout(), ELECTION_TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn a_timeout_follows_the_setting_and_skips_a_stall() {
        let (timing, begun) = (Timing::default(), Instant::now());
        timing.configure(ELECTION_TIMEOUT * 2);
        let (result, ()) = tokio::join!(
            timing.timeout(TICK * 5, pending::<()>()),
            advance(TICK * 50)
        );
        result.unwrap_err();
        assert_eq!(begun.elapsed(), TICK * 59);
    }
}

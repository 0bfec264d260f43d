//! A latency histogram with fixed buckets.
//!
//! Recording is two atomic additions, cheap enough for every commit and request.

use std::ops::AddAssign;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The inclusive upper bounds of the buckets, in microseconds. One more bucket has no bound.
const BOUNDS: [u64; 16] = [
    50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000, 10_000_000,
];

const BUCKETS: usize = BOUNDS.len() + 1;

/// A lock-free latency histogram.
#[derive(Debug, Default)]
pub struct Histogram {
    buckets: [AtomicU64; BUCKETS],
    nanoseconds: AtomicU64,
}

impl Histogram {
    /// Records one sample.
    pub fn record(&self, time: Duration) {
        let nanoseconds = u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
        let bucket = BOUNDS.partition_point(|bound| bound * 1_000 < nanoseconds);
        self.buckets[bucket].fetch_add(1, Ordering::Relaxed);
        self.nanoseconds.fetch_add(nanoseconds, Ordering::Relaxed);
    }

    /// Returns the current counts.
    pub fn read(&self) -> Durations {
        Durations {
            buckets: self
                .buckets
                .each_ref()
                .map(|count| count.load(Ordering::Relaxed)),
            sum: Duration::from_nanos(self.nanoseconds.load(Ordering::Relaxed)),
        }
    }
}

/// A reading of a [`Histogram`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Durations {
    buckets: [u64; BUCKETS],
    sum: Duration,
}

impl Durations {
    /// Returns the number of samples.
    pub fn count(&self) -> u64 {
        self.buckets.iter().sum()
    }

    /// Returns the sum of all samples.
    pub const fn sum(&self) -> Duration {
        self.sum
    }

    /// Returns each bucket's upper bound with its cumulative count, from 50 µs to 10 s.
    pub fn up_to(&self) -> impl Iterator<Item = (Duration, u64)> {
        let mut count = 0;
        let bounds = BOUNDS.into_iter().zip(self.buckets);
        bounds.map(move |(bound, more)| {
            count += more;
            (Duration::from_micros(bound), count)
        })
    }
}

impl AddAssign for Durations {
    fn add_assign(&mut self, other: Self) {
        for (count, more) in self.buckets.iter_mut().zip(other.buckets) {
            *count += more;
        }
        self.sum += other.sum;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_counts_in_each_bucket_that_it_fits_into() {
        let histogram = Histogram::default();
        for micros in [50, 51, 900, 20_000_000] {
            histogram.record(Duration::from_micros(micros));
        }
        let mut read = histogram.read();
        read += Durations::default();
        assert_eq!(read.count(), 4);
        assert_eq!(read.sum(), Duration::from_micros(20_001_001));
        let up_to = read.up_to().map(|(_, count)| count).collect::<Vec<_>>();
        assert_eq!(up_to[..5], [1, 2, 2, 2, 3]);
        assert_eq!(up_to.last(), Some(&3), "one took longer than all bounds");
    }
}

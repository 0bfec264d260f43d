//! The renewal schedule and retry backoff of certificates, as pure functions.

use std::time::{Duration, SystemTime};

use crate::certificates::CertificateInfo;

/// The longest time between checks, since the clock may change or the machine may be suspended.
const CHECK_INTERVAL: Duration = Duration::from_secs(3600);
/// The exponential backoff after failed orders: five attempts in the first hour, which is the limit of Let's Encrypt,
/// and at least four a day.
const BACKOFF_MIN: Duration = Duration::from_secs(2);
const BACKOFF_FACTOR: u32 = 8;
const BACKOFF_MAX: Duration = Duration::from_secs(6 * 3600);

/// Returns the time until a certificate must be ordered from `authority`.
///
/// An ACME certificate is renewed when a third of its lifetime is left, and at once if another CA issued it. An
/// installed one stays until it expires.
pub(super) fn renewal_in(
    info: Option<&CertificateInfo>,
    authority: &str,
    now: SystemTime,
) -> Duration {
    let Some(info) = info else {
        return Duration::ZERO;
    };
    let validity = &info.validity;
    let left = validity.end.duration_since(now).unwrap_or_default();
    match &info.authority {
        None => left,
        Some(origin) if origin != authority => Duration::ZERO,
        Some(_) => {
            let lifetime = validity.end.duration_since(validity.start);
            left.saturating_sub(lifetime.unwrap_or_default() / 3)
        }
    }
}

/// Returns the time until the next check.
pub(super) fn next_check(renewal_in: Duration) -> Duration {
    renewal_in.min(CHECK_INTERVAL)
}

/// Returns the delay after this many consecutive failures.
pub(super) fn backoff(failures: u32) -> Duration {
    let growth = BACKOFF_FACTOR.saturating_pow(failures.saturating_sub(1));
    BACKOFF_MIN.saturating_mul(growth).min(BACKOFF_MAX)
}

/// Adds up to 10 % to a delay, so that servers do not retry in step.
pub(super) fn jitter(pause: Duration, random: u8) -> Duration {
    pause + pause / 10 * u32::from(random) / u32::from(u8::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_secs(24 * 3600);

    fn info(authority: Option<&str>) -> CertificateInfo {
        CertificateInfo {
            validity: SystemTime::UNIX_EPOCH..SystemTime::UNIX_EPOCH + 90 * DAY,
            authority: authority.map(str::to_owned),
        }
    }

    fn renewal_on_day(day: u32, info: &CertificateInfo) -> Duration {
        renewal_in(Some(info), "here", SystemTime::UNIX_EPOCH + day * DAY)
    }

    #[test]
    fn a_certificate_is_renewed_when_a_third_of_its_time_is_left() {
        let ordered = info(Some("here"));
        assert_eq!(renewal_on_day(0, &ordered), 60 * DAY);
        assert_eq!(renewal_on_day(59, &ordered), DAY);
        assert_eq!(renewal_on_day(60, &ordered), Duration::ZERO);
        assert_eq!(renewal_on_day(100, &ordered), Duration::ZERO);
        let none = renewal_in(None, "here", SystemTime::UNIX_EPOCH);
        assert_eq!(none, Duration::ZERO);
    }

    #[test]
    fn a_certificate_of_another_authority_is_replaced_at_once() {
        assert_eq!(renewal_on_day(0, &info(Some("trials"))), Duration::ZERO);
    }

    #[test]
    fn a_certificate_that_was_installed_stays_until_it_expires() {
        assert_eq!(renewal_on_day(89, &info(None)), DAY);
        assert_eq!(renewal_on_day(90, &info(None)), Duration::ZERO);
    }

    #[test]
    fn a_certificate_is_checked_hourly_and_when_it_is_due() {
        assert_eq!(next_check(60 * DAY), Duration::from_secs(3600));
        assert_eq!(next_check(Duration::from_secs(5)), Duration::from_secs(5));
    }

    #[test]
    fn the_backoff_grows_up_to_six_hours() {
        let seconds = (1..=7).map(|failures| backoff(failures).as_secs());
        let expected = [2, 16, 128, 1024, 8192, 21600, 21600];
        assert_eq!(seconds.collect::<Vec<_>>(), expected);
        assert_eq!(backoff(u32::MAX), BACKOFF_MAX);
    }

    #[test]
    fn jitter_adds_up_to_a_tenth() {
        let pause = Duration::from_secs(100);
        assert_eq!(jitter(pause, 0), pause);
        assert_eq!(jitter(pause, u8::MAX), Duration::from_secs(110));
    }
}

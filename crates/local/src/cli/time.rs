//! The parser of duration arguments on the command line, such as `30m` or `90d`.

use std::time::Duration;

/// Parses a duration such as `30m`.
///
/// # Errors
///
/// A message that explains the format.
pub fn parse_time(text: &str) -> Result<Duration, String> {
    let wrong = || "expected a number and s, m, h or d, as in 30m".to_owned();
    let unit = text.chars().last().ok_or_else(wrong)?;
    let seconds = match unit {
        's' => 1,
        'm' => 60,
        'h' => 60 * 60,
        'd' => 24 * 60 * 60,
        _ => return Err(wrong()),
    };
    let count = text[..text.len() - unit.len_utf8()].parse::<u32>();
    let count = count.ok().filter(|count| *count > 0).ok_or_else(wrong)?;
    Ok(Duration::from_secs(u64::from(count) * seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_a_unit() {
        assert_eq!(parse_time("30m"), Ok(Duration::from_secs(1_800)));
        assert_eq!(parse_time("1d"), Ok(Duration::from_secs(86_400)));
        for wrong in ["", "d", "0h", "-1h", "1", "5ä", "1.5h"] {
            assert!(parse_time(wrong).is_err(), "{wrong}");
        }
    }
}

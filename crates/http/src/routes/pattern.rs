//! The path patterns of routes. `{name}` matches one segment, and a final `{path}` matches all the rest.

/// More segments than any pattern has.
const SEGMENTS_MAX: usize = 16;

/// The segments of a pattern.
pub(super) struct Pattern(Vec<&'static str>);

/// Splits a path once for all patterns.
pub(super) fn split(path: &str) -> Vec<&str> {
    let mut segments = Vec::with_capacity(SEGMENTS_MAX);
    segments.extend(path.splitn(SEGMENTS_MAX, '/'));
    segments
}

impl Pattern {
    pub fn new(text: &'static str) -> Self {
        Self(split(text))
    }

    pub fn matches(&self, segments: &[&str]) -> bool {
        let fits = segments.len() == self.0.len()
            || segments.len() > self.0.len() && self.0.last() == Some(&"{path}");
        fits && self
            .0
            .iter()
            .zip(segments)
            .all(|(expected, found)| is_parameter(expected) || expected == found)
    }

    /// Returns the percent-encoded parameters of a path that matches.
    pub fn parameters<'a>(&self, path: &'a str) -> impl Iterator<Item = &'a str> {
        let pairs = self.0.iter().zip(path.splitn(self.0.len(), '/'));
        pairs.filter_map(|(expected, found)| is_parameter(expected).then_some(found))
    }
}

fn is_parameter(segment: &str) -> bool {
    segment.starts_with('{')
}

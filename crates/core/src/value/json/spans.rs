//! An index of the arrays and objects of a JSON text. Without it, the [lazy parser](super::node) scans a value once for each level above it.

use std::sync::OnceLock;

use super::node::DEPTH_MAX;

/// Shorter containers are scanned again, which is cheaper than an entry.
const BYTES_MIN: usize = 16;

/// The offsets and lengths of the containers in valid JSON. The first lookup finds them all in one pass.
#[derive(Debug)]
pub(super) struct Spans<'a> {
    text: &'a str,
    sorted: OnceLock<Vec<(usize, usize)>>,
}

impl<'a> Spans<'a> {
    pub const fn new(text: &'a str) -> Self {
        Self {
            text,
            sorted: OnceLock::new(),
        }
    }

    /// Returns the length of the container at the start of `part`, which is a slice of the text.
    pub fn length(&self, part: &str) -> Option<usize> {
        if part.len() < BYTES_MIN || !part.starts_with(['[', '{']) {
            return None;
        }
        let offset = part
            .as_ptr()
            .addr()
            .checked_sub(self.text.as_ptr().addr())?;
        let spans = self.sorted.get_or_init(|| scan(self.text));
        let found = spans.binary_search_by_key(&offset, |span| span.0).ok()?;
        Some(spans[found].1)
    }
}

fn scan(text: &str) -> Vec<(usize, usize)> {
    let (mut spans, mut open, mut depth, mut is_quoted) = (Vec::new(), Vec::new(), 0, false);
    let mut bytes = text.bytes().enumerate();
    while let Some((offset, byte)) = bytes.next() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b'\\' => _ = bytes.next(),
            b'[' | b'{' if !is_quoted => {
                if depth <= DEPTH_MAX {
                    open.push(spans.len());
                    spans.push((offset, 0));
                }
                depth += 1;
            }
            b']' | b'}' if !is_quoted => {
                depth -= 1;
                if depth <= DEPTH_MAX
                    && let Some(index) = open.pop()
                {
                    match offset + 1 - spans[index].0 {
                        ..BYTES_MIN => spans.truncate(index),
                        length => spans[index].1 = length,
                    }
                }
            }
            _ => {}
        }
    }
    spans
}

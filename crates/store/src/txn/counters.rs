//! A row of two counters, which concurrent transactions [add to](super::Plan::merge_sum) without a conflict.
//!
//! Each has 8 bytes, little-endian, and saturates. A missing row counts as zeros.

/// Returns the counters in a row.
pub fn decode(row: Option<&[u8]>) -> [u64; 2] {
    let (numbers, _) = row.unwrap_or_default().as_chunks();
    [0, 1].map(|at| numbers.get(at).copied().map_or(0, u64::from_le_bytes))
}

/// Returns a row after `delta` is added to its counters.
pub fn sum(row: Option<&[u8]>, delta: [i64; 2]) -> [u8; 16] {
    let before = decode(row);
    let [low, high] = [0, 1].map(|at| u128::from(before[at].saturating_add_signed(delta[at])));
    (high << 64 | low).to_le_bytes()
}

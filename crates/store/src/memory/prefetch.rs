//! CPU cache prefetching for B+ tree pages. Safe Rust has no prefetch instruction, so it issues loads and discards
//! their values.

/// The batch size of a multi-get. Its rows fit the processor's L1 cache.
pub(crate) const PREFETCH_KEYS: usize = 32;

/// Prefetches the first cache lines of `bytes` in parallel.
#[inline]
pub(crate) fn prefetch_start<const LINES: usize>(bytes: &[u8]) {
    if let Some(last) = bytes.len().checked_sub(1) {
        std::hint::black_box((0..LINES).fold(0, |all, line| all | bytes[last.min(64 * line)]));
    }
}

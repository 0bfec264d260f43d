//! Large buffers whose memory returns to the operating system when they are dropped.

use crate::platform;

/// Moves a growing buffer to its own memory mapping, whose unused part takes no memory. Below 32 MiB, glibc may keep it
/// and each of its earlier sizes in the arena of this thread permanently (`M_MMAP_THRESHOLD` in `mallopt(3)`).
#[inline]
pub(crate) fn reserve_mapped<T>(buffer: &mut Vec<T>) -> &mut Vec<T> {
    const MAPPED_BYTES: usize = 32 << 20;
    if platform::IS_GLIBC_64
        && (384 << 10..MAPPED_BYTES).contains(&(buffer.capacity() * size_of::<T>()))
    {
        // Without it, the buffer grows as usual.
        let _ = buffer.try_reserve_exact(MAPPED_BYTES / size_of::<T>() + 1);
    }
    buffer
}

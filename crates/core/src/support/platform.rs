//! The properties of operating systems that this crate depends on.

/// The resolution of `SystemTime`, in nanoseconds. The standard library rounds finer times down when it reads them.
pub(crate) const SYSTEM_TIME_NANOS: u64 = if cfg!(windows) { 100 } else { 1 };

/// Whether a process can be copied by `fork`.
pub(crate) const HAS_FORK: bool = cfg!(unix);

/// A part of the version of an index on `SystemTime`. A system with another resolution maps the same documents to other keys.
pub(crate) const SYSTEM_TIME_VERSION: u64 = (SYSTEM_TIME_NANOS - 1) << 32;

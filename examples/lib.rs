//! The example programs are this package's binaries. The library is empty: it lets the tests turn on the feature `network`.

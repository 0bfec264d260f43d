//! An empty library target, which lets the tests of the examples enable the feature `network`. The examples are this
//! package's binaries.

//! The tests that also run on a build without any feature.

mod model;
mod recovery;

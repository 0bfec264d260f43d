//! Error types that convert from any other error, as web handlers often have them.
//!
//! A `From` for an associated type, anywhere in our crates, conflicts with such conversions (E0119). The cluster had one
//! for its Raft vote. This test fails by not compiling.

use bonsaidb::prelude::*;

struct AnyFailure(anyhow::Error);

impl<Cause: Into<anyhow::Error>> From<Cause> for AnyFailure {
    fn from(cause: Cause) -> Self {
        Self(cause.into())
    }
}

struct BoxedFailure(Box<dyn std::error::Error>);

impl<Cause: Into<Box<dyn std::error::Error>>> From<Cause> for BoxedFailure {
    fn from(cause: Cause) -> Self {
        Self(cause.into())
    }
}

#[test]
fn our_errors_convert_by_a_blanket_from() {
    let below_a_file = std::env::current_exe().unwrap().join("data");
    let error = || Database::open::<()>(StorageConfiguration::new(&below_a_file)).unwrap_err();
    assert!(AnyFailure::from(error()).0.is::<bonsaidb::local::Error>());
    assert!(BoxedFailure::from(error()).0.is::<bonsaidb::local::Error>());
}

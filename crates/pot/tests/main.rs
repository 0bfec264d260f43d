//! The integration tests of the Pot serialization format, in one executable to save build time.

mod bounds;
mod changed_types;
mod compatibility;
mod dictionary;
mod round_trips;
mod single_fields;
mod structs;

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Declares types that can be written, read and compared.
macro_rules! types {
    ($($item:item)*) => {
        $(#[derive(Clone, Debug, PartialEq, serde::Serialize, serde::Deserialize)] $item)*
    };
}
pub(crate) use types;

/// Writes a value, and reads it as a `T`. An error is its text.
fn reread<T: DeserializeOwned>(value: impl Serialize) -> Result<T, String> {
    let bytes = bonsaidb_pot::to_vec(&value).unwrap();
    bonsaidb_pot::from_slice(&bytes).map_err(|error| error.to_string())
}

/// Compares by `Debug`, which tells `-0.0` from `0.0` and `1.0` from `1.00`, and has NaN equal to itself.
#[track_caller]
fn reads_back<T: Serialize + DeserializeOwned + Debug>(value: &T) {
    assert_eq!(
        format!("{:?}", reread::<T>(value).unwrap()),
        format!("{value:?}")
    );
}

//! What BonsaiDb's own crates and derives need, by folder. It is not part of the API, and may change in any release.

pub use bonsaidb_macros::{Inject, boxed};

macro_rules! folders {
    ($($folder:ident)*) => {$(
        pub mod $folder {
            pub use crate::$folder::*;
        }
    )*};
}

folders!(catalog error expr request support typed value);

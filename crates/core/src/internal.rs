//! The items that BonsaiDb's own crates and derives need, by folder. They are not part of the API, and may change in any release.

pub use bonsaidb_macros::{Inject, boxed, embed_folder};

pub use crate::support::{debug_fields, if_async, impl_from, setters};

macro_rules! folders {
    ($($folder:ident)*) => {$(
        pub mod $folder {
            pub use crate::$folder::*;
        }
    )*};
}

folders!(catalog derive_support error expr request support typed value);

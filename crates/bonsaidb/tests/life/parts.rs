//! The types below a ticket's fields, as the releases have them.

/// Those of release 0.
pub mod first {
    use bonsaidb::prelude::*;
    use serde::{Deserialize, Serialize};

    #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
    pub enum Status {
        Open,
        Done,
        Spam,
    }

    #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
    pub enum Priority {
        Low,
        Normal,
        High,
    }

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub enum Address {
        Home { city: String },
        Office { city: String },
    }

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub struct Note {
        pub text: String,
    }
}

/// Those of release 1.
pub mod second {
    use serde::{Deserialize, Serialize};

    pub use super::first::{Priority, Status};

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub enum Address {
        Home { city: String, floor: Option<u32> },
        Office { city: String, floor: Option<u32> },
    }

    #[derive(Clone, Debug, Serialize, Deserialize)]
    pub struct Note {
        pub text: String,
        pub author: Option<String>,
    }
}

/// Those of all later releases.
pub mod third {
    use bonsaidb::prelude::*;
    use serde::{Deserialize, Serialize};

    pub use super::second::{Address, Note};

    #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
    pub enum Status {
        Done,
        Spam,
        Waiting,
        Open,
    }

    #[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
    pub enum Priority {
        #[serde(alias = "Low")]
        Normal,
        High,
    }
}

/// Defines a module for serde's `with`, which stores a duration in units of so many seconds.
macro_rules! unit {
    ($name:ident, $seconds:literal) => {
        pub mod $name {
            use std::time::Duration;

            use serde::{Deserialize, Deserializer, Serializer};

            pub fn serialize<S: Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_u64(time.as_secs() / $seconds)
            }

            pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
                let units = u64::deserialize(from)?;
                Ok(Duration::from_secs(units.saturating_mul($seconds)))
            }
        }
    };
}

unit!(in_minutes, 60);
unit!(in_hours, 3_600);

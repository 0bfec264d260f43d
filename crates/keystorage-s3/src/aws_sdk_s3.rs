//! Compatibility stand-ins for the few AWS SDK types, such as `Region`, that programs for BonsaiDb 0.5 import. This
//! crate does not depend on the SDK.

/// Settings of a client.
pub mod config {
    use std::borrow::Cow;
    use std::fmt::{self, Display};

    /// A region of AWS, such as `eu-central-1`.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub struct Region(Cow<'static, str>);

    impl Region {
        /// Returns the region with this name.
        pub fn new(name: impl Into<Cow<'static, str>>) -> Self {
            Self(name.into())
        }

        /// Returns the region with this name.
        pub const fn from_static(name: &'static str) -> Self {
            Self(Cow::Borrowed(name))
        }
    }

    impl AsRef<str> for Region {
        fn as_ref(&self) -> &str {
            &self.0
        }
    }

    impl Display for Region {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str(&self.0)
        }
    }
}

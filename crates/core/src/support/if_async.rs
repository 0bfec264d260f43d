//! A macro by which code in other crates tests the feature `async` of this one.

/// Expands to its input with the feature `async`, and to nothing without. Derives use it: they cannot see this crate's features.
#[cfg(feature = "async")]
#[doc(hidden)]
#[macro_export]
macro_rules! __if_async {
    ($($item:tt)*) => { $($item)* };
}

#[cfg(not(feature = "async"))]
#[doc(hidden)]
#[macro_export]
macro_rules! __if_async {
    ($($item:tt)*) => {};
}

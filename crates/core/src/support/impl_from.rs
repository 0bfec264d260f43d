//! A macro for tables of `From` implementations.

/// Implements `From` once for each row: `impl_from! { for Label<'a>: ['a] |text: &'a str| Self(text.into()); }`.
///
/// Generic parameters go in brackets before the row.
#[doc(hidden)]
#[macro_export]
macro_rules! __impl_from {
    (
        for $target:ty: $(
            $(#[$attribute:meta])* $([$($generics:tt)*])? |$value:tt: $source:ty| $body:expr;
        )+
    ) => {$(
        $(#[$attribute])*
        impl<$($($generics)*)?> From<$source> for $target {
            fn from($value: $source) -> Self {
                $body
            }
        }
    )+};
}

//! Tables of `From` implementations.

/// Implements `From` once for each row. Generic parameters go in brackets before the row.
///
/// ```
/// struct Label<'a>(std::borrow::Cow<'a, str>);
///
/// bonsaidb_core::impl_from! { for Label<'a>:
///     ['a] |text: &'a str| Self(text.into());
///     ['a] |number: u64| Self(number.to_string().into());
/// }
/// ```
#[doc(hidden)]
#[macro_export]
macro_rules! impl_from {
    (for $target:ty: $($(#[$attribute:meta])* $([$($generics:tt)*])? |$value:tt: $source:ty| $body:expr;)+) => {$(
        $(#[$attribute])*
        impl<$($($generics)*)?> From<$source> for $target {
            fn from($value: $source) -> Self {
                $body
            }
        }
    )+};
}

//! An internal macro that implements `Debug` with only selected fields of a type.

/// Implements `Debug` as a non-exhaustive struct with the given values: `debug_fields!(self => Node { id: self.id() })`.
///
/// Generic parameters go in brackets before `self`.
#[doc(hidden)]
#[macro_export]
macro_rules! __debug_fields {
    (
        $([$($generics:tt)*])? $self:ident => $name:ident $(<$($argument:tt),+>)?
        { $($field:ident: $value:expr),* $(,)? }
    ) => {
        impl<$($($generics)*)?> ::std::fmt::Debug for $name $(<$($argument),+>)? {
            fn fmt(&$self, f: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                f.debug_struct(stringify!($name))
                    $(.field(stringify!($field), &$value))*
                    .finish_non_exhaustive()
            }
        }
    };
}

//! `FirstFields`: the leading fields of a tuple key, by which a view is searched and grouped.

use super::{CompositeKeyEncoder, CompositeKeyError, KeyEncoding};

/// A tuple of fewer fields than the tuple `K`, which encode as its first fields do: `()`, `("DE",)` and `("DE", 2024)`
/// for `(String, u32, bool)`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not the beginning of the key `{K}`",
    label = "not the first fields",
    note = "pass a tuple with fewer fields than the key, such as `(a, b)` or `(a,)`; `with_key` \
            takes all of them"
)]
pub trait FirstFields<K> {
    /// The type of the field that follows them.
    type Next: KeyEncoding;

    /// The number of fields.
    const COUNT: u8;

    /// Returns the common prefix of all encoded keys that begin with these fields.
    ///
    /// # Errors
    ///
    /// The error of encoding a field.
    fn encode_prefix(&self) -> Result<Vec<u8>, CompositeKeyError>;
}

/// Implements the trait for each split of a tuple. A field is its key type, the type that encodes it, and its position.
macro_rules! impl_first_fields {
    ([$($first:tt)*]) => {};
    (
        [$($key:ident $given:ident $index:tt)*] $next:ident $next_given:ident $count:tt
        $($rest:ident $rest_given:ident $rest_index:tt)*
    ) => {
        impl<$($key: KeyEncoding, $given: KeyEncoding<$key>,)* $next: KeyEncoding, $($rest),*>
            FirstFields<($($key,)* $next, $($rest),*)> for ($($given,)*)
        {
            type Next = $next;

            const COUNT: u8 = $count;

            fn encode_prefix(&self) -> Result<Vec<u8>, CompositeKeyError> {
                #[allow(unused_mut)] // without fields
                let mut encoder = CompositeKeyEncoder::default();
                $(encoder.encode_field::<$key, $given>(&self.$index)?;)*
                Ok(encoder.finish())
            }
        }

        impl_first_fields!(
            [$($key $given $index)* $next $next_given $count] $($rest $rest_given $rest_index)*
        );
    };
}

impl_first_fields!([] K0 F0 0 K1 F1 1);
impl_first_fields!([] K0 F0 0 K1 F1 1 K2 F2 2);
impl_first_fields!([] K0 F0 0 K1 F1 1 K2 F2 2 K3 F3 3);
impl_first_fields!([] K0 F0 0 K1 F1 1 K2 F2 2 K3 F3 3 K4 F4 4);
impl_first_fields!([] K0 F0 0 K1 F1 1 K2 F2 2 K3 F3 3 K4 F4 4 K5 F5 5);
impl_first_fields!([] K0 F0 0 K1 F1 1 K2 F2 2 K3 F3 3 K4 F4 4 K5 F5 5 K6 F6 6);
impl_first_fields!([] K0 F0 0 K1 F1 1 K2 F2 2 K3 F3 3 K4 F4 4 K5 F5 5 K6 F6 6 K7 F7 7);

//! An internal macro that implements the key traits for a type which is stored as a simpler key, such as a date as its
//! number of days.

/// The bytes of a key belong to no value of its type.
#[derive(Debug, thiserror::Error)]
#[error("the key is not a valid `{0}`")]
pub struct InvalidKey(pub(super) &'static str);

/// Makes `$type` a key that is stored as a `$stored`. `$encode` must keep the order, and `$decode` returns an `Option`.
macro_rules! converted_key {
    (
        $type:ty as $stored:ty,
        $layout:ident,
        $encode:expr,
        $decode:expr $(, where $parameter:ident: $($bounds:tt)+)?
    ) => {
        impl$(<$parameter>)? $crate::key::KeyEncoding for $type $(where $parameter: $($bounds)+)? {
            type Error = $crate::key::InvalidKey;

            const LENGTH: Option<usize> = <$stored as $crate::key::KeyEncoding>::LENGTH;

            fn describe<Visitor: $crate::key::KeyVisitor>(visitor: &mut Visitor) {
                visitor.visit_other(stringify!($layout));
            }

            fn layout() -> $crate::key::KeyLayout {
                $crate::key::KeyLayout::$layout
            }

            fn as_ord_bytes(&self) -> Result<std::borrow::Cow<'_, [u8]>, Self::Error> {
                let encode: fn(&Self) -> $stored = $encode;
                <$stored as $crate::key::KeyEncoding>::as_ord_bytes(&encode(self))
                    .map(|bytes| bytes.into_owned().into())
                    .map_err(|_| $crate::key::InvalidKey(stringify!($type)))
            }
        }

        impl<'k $(, $parameter)?> $crate::key::Key<'k> for $type $(where $parameter: $($bounds)+)? {
            const CAN_OWN_BYTES: bool = false;

            fn from_ord_bytes<'e>(
                bytes: $crate::key::ByteSource<'k, 'e>
            ) -> Result<Self, Self::Error> {
                let stored = <$stored as $crate::key::Key<'k>>::from_ord_bytes(bytes).ok();
                stored.and_then($decode).ok_or($crate::key::InvalidKey(stringify!($type)))
            }
        }
    };
}

pub(super) use converted_key;

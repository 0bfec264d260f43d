//! An internal macro that implements the order-preserving key encoding trait `KeyEncoding` for primitive types, such as
//! integers and strings.

/// Implements `KeyEncoding<$key>` for `$type`, given its kind, fixed length, error type and encoder.
macro_rules! basic_encoding {
    (
        [$($generics:tt)*] $type:ty => $key:ty,
        $kind:ident,
        $length:expr,
        $error:ty,
        |$this:pat_param| $encode:expr
    ) => {
        impl<$($generics)*> $crate::key::KeyEncoding<$key> for $type {
            type Error = $error;

            const LENGTH: Option<usize> = $length;

            fn describe<Visitor: $crate::key::KeyVisitor>(visitor: &mut Visitor) {
                visitor.visit_type($crate::key::KeyKind::$kind);
            }

            #[inline]
            fn as_ord_bytes(&self) -> Result<std::borrow::Cow<'_, [u8]>, Self::Error> {
                let $this = self;
                $encode
            }
        }
    };
}

pub(crate) use basic_encoding;

//! Secret strings and bytes: hidden from `Debug`, and zeroized on drop. Copies made by other code are not protected.

use std::borrow::Cow;
use std::convert::Infallible;
use std::fmt::{Debug, Formatter};
use std::ops::{Deref, DerefMut};
use std::string::FromUtf8Error;

use arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};
use zeroize::{Zeroize, ZeroizeOnDrop};

use crate::value::key::{ByteSource, Key, KeyEncoding, KeyVisitor};

/// Text that is overwritten in memory when it is dropped, such as a password.
#[derive(Clone, Default, Eq, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SensitiveString(pub String);

/// Bytes that are overwritten in memory when they are dropped.
#[derive(Clone, Eq, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SensitiveBytes(pub Bytes);

crate::support::impl_from! { for SensitiveString:
    |text: String| Self(text);
    |text: &str| Self(text.to_owned());
}

macro_rules! impl_sensitive {
    ($sensitive:ident($inner:ty), $error:ty) => {
        impl Zeroize for $sensitive {
            fn zeroize(&mut self) {
                self.0.zeroize();
            }
        }

        impl Drop for $sensitive {
            fn drop(&mut self) {
                self.zeroize();
            }
        }

        impl ZeroizeOnDrop for $sensitive {}

        impl Debug for $sensitive {
            fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
                f.write_str(concat!(stringify!($sensitive), "(...)"))
            }
        }

        impl Deref for $sensitive {
            type Target = $inner;

            fn deref(&self) -> &Self::Target {
                &self.0
            }
        }

        impl DerefMut for $sensitive {
            fn deref_mut(&mut self) -> &mut Self::Target {
                &mut self.0
            }
        }

        impl<'k> Key<'k> for $sensitive {
            const CAN_OWN_BYTES: bool = true;

            fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
                <$inner>::from_ord_bytes(bytes).map(Self)
            }
        }

        impl KeyEncoding for $sensitive {
            type Error = $error;

            const LENGTH: Option<usize> = None;

            fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
                <$inner>::describe(visitor);
            }

            fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
                self.0.as_ord_bytes()
            }
        }
    };
}

impl_sensitive!(SensitiveString(String), FromUtf8Error);
impl_sensitive!(SensitiveBytes(Bytes), Infallible);

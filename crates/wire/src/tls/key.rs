//! The private key type for TLS certificates.

use std::fmt::{self, Debug};

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use super::error;

/// The private key of a certificate, in DER. It is zeroed on drop, hidden from `Debug`, and does not implement
/// `Serialize`.
#[derive(Clone, PartialEq, Eq)]
pub struct PrivateKey(Zeroizing<Vec<u8>>);

impl PrivateKey {
    /// Validates the bytes of a signing key.
    ///
    /// # Errors
    ///
    /// [`error::PrivateKey`] if they are something else.
    pub fn from_der(key: impl Into<Vec<u8>>) -> Result<Self, error::PrivateKey> {
        let key = Self::unchecked_from_der(key);
        let failed = |error: String| error::PrivateKey { error };
        let parsed = key.parse().map_err(|error| failed(error.to_owned()))?;
        any_supported_type(&parsed).map_err(|error| failed(error.to_string()))?;
        Ok(key)
    }

    /// Wraps the bytes of a key without validation.
    pub fn unchecked_from_der(key: impl Into<Vec<u8>>) -> Self {
        Self(Zeroizing::new(key.into()))
    }

    /// Returns the bytes, for servers, which store them.
    #[doc(hidden)]
    pub fn secret_der(&self) -> &[u8] {
        &self.0
    }

    /// Returns the key for rustls.
    #[doc(hidden)]
    pub fn parse(&self) -> Result<PrivateKeyDer<'_>, &'static str> {
        PrivateKeyDer::try_from(&self.0[..])
    }
}

impl Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PrivateKey(..)")
    }
}

impl<'de> Deserialize<'de> for PrivateKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let key = Vec::<u8>::deserialize(deserializer)?;
        Self::from_der(key).map_err(serde::de::Error::custom)
    }
}

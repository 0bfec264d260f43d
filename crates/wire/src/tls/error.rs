//! The validation errors of certificates and keys.

/// The bytes are not a valid certificate.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this certificate cannot be used: {error}")]
pub struct Certificate {
    /// The reason.
    pub error: String,
    /// The bytes.
    pub certificate: Vec<u8>,
}

/// The certificates are not a valid chain.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this chain of certificates cannot be used: {error}")]
pub struct CertificateChain {
    /// The reason.
    pub error: String,
    /// The certificates.
    pub certificates: Vec<super::Certificate>,
}

/// The bytes are not a valid private key.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this private key cannot be used: {error}")]
pub struct PrivateKey {
    /// The reason.
    pub error: String,
}

/// The certificate does not match the key, or generating them failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this certificate and this key cannot be used together: {error}")]
pub struct KeyPair {
    /// The reason.
    pub error: String,
}

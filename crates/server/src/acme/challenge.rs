//! The responder for TLS-ALPN-01 challenges (RFC 8737), by which a CA validates control of a domain.

use rcgen::{CertificateParams, CustomExtension};
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::server::ClientHello;
use rustls::sign::CertifiedKey;

use crate::{Error, Result};

/// The ALPN name of validation connections.
pub(crate) const PROTOCOL: &[u8] = b"acme-tls/1";

/// Returns the certificate that presents the key authorization `digest` for the host `name`.
pub(super) fn certificate(name: &str, digest: &[u8]) -> Result<CertifiedKey> {
    let failed = |error: rcgen::Error| Error::AcmeOrder(error.to_string());
    let key = rcgen::KeyPair::generate().map_err(failed)?;
    let mut parameters = CertificateParams::new([name.to_owned()]).map_err(failed)?;
    parameters.custom_extensions = vec![CustomExtension::new_acme_identifier(digest)];
    let certificate = parameters.self_signed(&key).map_err(failed)?;
    // `CertifiedKey::from_der` would reject the critical `acmeIdentifier` extension.
    let key = any_supported_type(&key.into()).map_err(|_| Error::TlsSigningError)?;
    Ok(CertifiedKey::new(vec![certificate.der().clone()], key))
}

/// Returns whether a handshake is a validation by a CA.
pub(super) fn is_validation(hello: &ClientHello<'_>) -> bool {
    let mut protocols = hello.alpn().into_iter().flatten();
    protocols.any(|protocol| protocol == PROTOCOL)
}

//! The responder for TLS-ALPN-01 challenges (RFC 8737), by which a CA validates control of a domain.

use std::sync::{Arc, PoisonError, RwLock};

use rcgen::{CertificateParams, CustomExtension};
use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::Error;

/// The ALPN name of validation connections.
pub(crate) const PROTOCOL: &[u8] = b"acme-tls/1";

/// The challenge certificate of the order in progress.
#[derive(Debug, Default)]
pub(super) struct Challenge(RwLock<Option<Arc<CertifiedKey>>>);

impl Challenge {
    /// Presents the key authorization `digest` for the host `name`.
    pub fn set_response(&self, name: &str, digest: &[u8]) -> Result<(), Error> {
        let (certificate, key) =
            certificate(name, digest).map_err(|error| Error::AcmeOrder(error.to_string()))?;
        // `CertifiedKey::from_der` would reject the critical `acmeIdentifier` extension.
        let key = any_supported_type(&key).map_err(|_| Error::TlsSigningError)?;
        self.set(Some(Arc::new(CertifiedKey::new(vec![certificate], key))));
        Ok(())
    }

    /// Withdraws the challenge certificate.
    pub fn close(&self) {
        self.set(None);
    }

    fn set(&self, response: Option<Arc<CertifiedKey>>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = response;
    }
}

impl ResolvesServerCert for Challenge {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let response = self.0.read();
        response.unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn certificate(
    name: &str,
    digest: &[u8],
) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), rcgen::Error> {
    let key = rcgen::KeyPair::generate()?;
    let mut parameters = CertificateParams::new([name.to_owned()])?;
    parameters.custom_extensions = vec![CustomExtension::new_acme_identifier(digest)];
    let certificate = parameters.self_signed(&key)?;
    Ok((certificate.der().clone(), key.into()))
}

/// Returns whether a handshake is a validation by a CA.
pub(super) fn is_validation(hello: &ClientHello<'_>) -> bool {
    let mut protocols = hello.alpn().into_iter().flatten();
    protocols.any(|protocol| protocol == PROTOCOL)
}

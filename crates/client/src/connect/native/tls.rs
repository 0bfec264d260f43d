//! The client's TLS configuration: certificate pinning, or the system's trust store.

use std::sync::{Arc, OnceLock};

use bonsaidb_wire::tls::Certificate;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};

use crate::{Error, Result};

/// Returns a configuration that accepts exactly the pinned certificate, or without one, those of the system's
/// authorities.
pub(super) fn configuration(
    certificate: Option<&Certificate>,
    protocol: Option<&str>,
) -> Result<ClientConfig> {
    let provider = Arc::new(default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
    let builder = builder
        .with_safe_default_protocol_versions()
        .map_err(|error| Error::transport("tls", error))?;
    let builder = match certificate {
        Some(certificate) => {
            let certificate = certificate.clone();
            let pinned = Pinned {
                certificate,
                provider,
            };
            let builder = builder.dangerous();
            builder.with_custom_certificate_verifier(Arc::new(pinned))
        }
        None => builder.with_root_certificates(roots()?),
    };
    let mut configuration = builder.with_no_client_auth();
    let protocols = protocol.into_iter();
    configuration.alpn_protocols = protocols.map(|name| name.as_bytes().to_vec()).collect();
    Ok(configuration)
}

/// Loads the system's root certificates.
fn roots() -> Result<Arc<RootCertStore>> {
    static ROOTS: OnceLock<Arc<RootCertStore>> = OnceLock::new();
    if let Some(roots) = ROOTS.get() {
        return Ok(Arc::clone(roots));
    }
    let found = rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let why = found.errors.first().map(ToString::to_string);
        let why = why.map_or(String::new(), |why| format!(" ({why})"));
        let text = format!(
            "this system has no list of certificate authorities{why}: install it \
             (`ca-certificates`), or give the client the certificate of the server"
        );
        return Err(Error::transport("tls", text));
    }
    Ok(Arc::clone(ROOTS.get_or_init(|| Arc::new(roots))))
}

/// A verifier that accepts one certificate, regardless of its names and validity period.
#[derive(Debug)]
struct Pinned {
    certificate: Certificate,
    provider: Arc<CryptoProvider>,
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if self.certificate.as_ref() == &end_entity[..] {
            return Ok(ServerCertVerified::assertion());
        }
        let error = CertificateError::ApplicationVerificationFailure;
        Err(rustls::Error::InvalidCertificate(error))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls12_signature(message, certificate, signed, algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature(message, certificate, signed, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &self.provider.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}

//! Node identities and mutual TLS. Certificates are self-signed and pinned by their fingerprints, so there is no
//! authority to compromise and nothing expires.

use std::io;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, aws_lc_rs, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, SignatureScheme};

use crate::NodeId;
use crate::sha256::hash;

/// The subject name of all certificates.
pub(super) const NAME: &str = "bonsaidb-node";
/// The ALPN name. The hello negotiates the version.
const PROTOCOL: &[u8] = b"bonsaidb-cluster";

/// The certificate of a node, with its key.
#[derive(Debug)]
pub(crate) struct Identity {
    certificate: CertificateDer<'static>,
    key: PrivatePkcs8KeyDer<'static>,
}

impl Identity {
    pub fn generate() -> io::Result<Self> {
        #[cfg(test)]
        if let Some(certificate) = crate::simulation::runtime::bytes::<32>() {
            return Ok(Self::from_bytes(certificate.to_vec(), Vec::new()));
        }
        let generated = rcgen::generate_simple_self_signed([NAME.to_owned()]);
        let generated = generated.map_err(io::Error::other)?;
        Ok(Self {
            certificate: generated.cert.der().clone(),
            key: generated.signing_key.serialize_der().into(),
        })
    }

    /// The certificate and its key, as they are stored.
    pub fn to_bytes(&self) -> (Vec<u8>, Vec<u8>) {
        let key = self.key.secret_pkcs8_der().to_vec();
        (self.certificate.to_vec(), key)
    }

    pub fn from_bytes(certificate: Vec<u8>, key: Vec<u8>) -> Self {
        Self {
            certificate: certificate.into(),
            key: key.into(),
        }
    }

    /// The fingerprint of the certificate.
    pub fn certificate(&self) -> [u8; 32] {
        hash(&self.certificate)
    }

    pub fn node_id(&self) -> NodeId {
        let [id, ..] = *self.certificate().as_chunks::<8>().0 else {
            unreachable!("a hash has 32 bytes");
        };
        NodeId::from_be_bytes(id)
    }

    /// The TLS configurations for accepting and for connecting.
    pub(super) fn configurations(
        &self,
    ) -> io::Result<(rustls::ServerConfig, rustls::ClientConfig)> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let verifier = Arc::new(AnyCertificate(Arc::clone(&provider)));
        let (chain, key) = (vec![self.certificate.clone()], self.key.clone_key());
        let mut server = rustls::ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(io::Error::other)?
            .with_client_cert_verifier(Arc::clone(&verifier) as _)
            .with_single_cert(chain.clone(), key.clone_key().into())
            .map_err(io::Error::other)?;
        server.alpn_protocols = vec![PROTOCOL.to_vec()];
        let mut client = rustls::ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_auth_cert(chain, key.into())
            .map_err(io::Error::other)?;
        client.alpn_protocols = vec![PROTOCOL.to_vec()];

        // Each connection proves both keys again.
        server.send_tls13_tickets = 0;
        client.resumption = rustls::client::Resumption::disabled();
        Ok((server, client))
    }
}

/// Verifies only that the peer has the key of its certificate. The mesh checks the fingerprint before it uses the
/// connection.
#[derive(Debug)]
struct AnyCertificate(Arc<CryptoProvider>);

/// The methods that both verifier traits have.
macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            Err(rustls::Error::General("TLS 1.3 is needed".to_owned()))
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            let algorithms = &self.0.signature_verification_algorithms;
            verify_tls13_signature(message, certificate, signature, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.0.signature_verification_algorithms.supported_schemes()
        }
    };
}

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for AnyCertificate {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    signatures!();
}

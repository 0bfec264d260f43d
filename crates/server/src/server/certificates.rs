//! Server methods that install and read its TLS certificate.

use std::path::PathBuf;
use std::sync::Arc;

use bonsaidb_wire::tls::{CertificateChain, KeyPair, PrivateKey};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use crate::certificates::Origin;
#[cfg(feature = "pem")]
use crate::certificates::chain_from_pem;
use crate::{Backend, CustomServer, Result};

impl<B: Backend> CustomServer<B> {
    /// Returns the name of the host that the certificate is for.
    pub fn primary_domain(&self) -> &str {
        self.state().certificates.host()
    }

    /// Returns the path to which [`install_self_signed_certificate`](Self::install_self_signed_certificate) exports the
    /// certificate, in DER format.
    pub fn pinned_certificate_path(&self) -> PathBuf {
        self.state().certificates.pinned.path()
    }

    /// Generates and installs a self-signed certificate. Clients must pin it.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if a certificate exists and `overwrite` is false.
    pub async fn install_self_signed_certificate(&self, overwrite: bool) -> Result<()> {
        self.state()
            .certificates
            .install_self_signed(overwrite, Origin::Installed)
            .await
    }

    /// Installs a certificate and its private key. New connections use it at once.
    ///
    /// # Errors
    ///
    /// [`Error::TlsSigningError`](crate::Error::TlsSigningError) if the key does not belong to the certificate.
    pub async fn install_certificate(
        &self,
        certificate_chain: &CertificateChain,
        private_key: &PrivateKey,
    ) -> Result<()> {
        let pair = KeyPair::unchecked_from_parts(certificate_chain.clone(), private_key.clone());
        self.state().certificates.install(pair).await
    }

    /// Installs a certificate chain and its private key in PEM format. The key may also be DER.
    ///
    /// # Errors
    ///
    /// [`Error::Pem`](crate::Error::Pem) if they are in another format, [`Error::TlsSigningError`](crate::Error::TlsSigningError) if they do not belong together.
    #[cfg(feature = "pem")]
    pub async fn install_pem_certificate(
        &self,
        certificate_chain: &[u8],
        private_key: &[u8],
    ) -> Result<()> {
        use rustls::pki_types::PrivateKeyDer;
        use rustls::pki_types::pem::PemObject;

        let chain = chain_from_pem(certificate_chain)?;
        let key = match PrivateKeyDer::from_pem_slice(private_key) {
            Ok(key) => key.secret_der().to_vec(),
            Err(error) if private_key.starts_with(b"-----") => {
                return Err(crate::Error::Pem(error.to_string()));
            }
            Err(_) => private_key.to_vec(),
        };
        self.install_certificate(&chain, &PrivateKey::unchecked_from_der(key))
            .await
    }

    /// Removes the certificate and its private key. New connections by TLS and QUIC fail until there is another one, which a
    /// server that listens by [`listen_for_secure_tcp_on`](Self::listen_for_secure_tcp_on) orders if it has the feature
    /// `acme`.
    ///
    /// # Errors
    ///
    /// Those of the storage.
    pub async fn remove_certificate(&self) -> Result<()> {
        self.state().certificates.remove().await
    }

    /// Returns the installed certificate chain.
    ///
    /// # Errors
    ///
    /// [`Error::Core`](crate::Error::Core) if there is none.
    pub async fn certificate_chain(&self) -> Result<CertificateChain> {
        self.state().certificates.chain().await
    }
}

impl<B: Backend> ResolvesServerCert for CustomServer<B> {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.state().certificates.active.resolve(hello)
    }
}

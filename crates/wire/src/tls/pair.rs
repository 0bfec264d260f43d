//! A certificate chain with its private key.

use rcgen::{CertificateParams, DistinguishedName, DnType};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::sign::CertifiedKey;

use super::{Certificate, CertificateChain, PrivateKey, error};

/// A certificate chain, and the private key of its end-entity certificate.
#[derive(Clone, Debug)]
pub struct KeyPair {
    certificates: CertificateChain,
    private_key: PrivateKey,
}

impl KeyPair {
    /// Generates a new key and a self-signed certificate for the host `name`. Clients must pin it.
    ///
    /// # Panics
    ///
    /// Panics if the name is not in ASCII, or the system has no random numbers. [`try_self_signed`](Self::try_self_signed)
    /// does not.
    pub fn new_self_signed(name: impl Into<String>) -> Self {
        Self::try_self_signed(name).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Generates a new key and a self-signed certificate for the host `name`. Clients must pin it.
    ///
    /// # Errors
    ///
    /// [`error::KeyPair`] if the name is not in ASCII, or the system has no random numbers.
    pub fn try_self_signed(name: impl Into<String>) -> Result<Self, error::KeyPair> {
        let name = name.into();
        let make = || {
            let key = rcgen::KeyPair::generate()?;
            let mut parameters = CertificateParams::new([name.clone()])?;
            parameters.distinguished_name = DistinguishedName::new();
            parameters
                .distinguished_name
                .push(DnType::CommonName, name.as_str());
            let certificate = parameters.self_signed(&key)?;
            Ok((certificate.der().to_vec(), key.serialize_der()))
        };
        let (certificate, key) = make().map_err(|error: rcgen::Error| error::KeyPair {
            error: format!("`{name}`: {error}"),
        })?;
        let certificate = Certificate::unchecked_from_der(certificate);
        Ok(Self {
            certificates: CertificateChain::unchecked_from_certificates([certificate]),
            private_key: PrivateKey::unchecked_from_der(key),
        })
    }

    /// Pairs a certificate chain with its key, and checks that they match.
    ///
    /// # Errors
    ///
    /// [`error::KeyPair`] if the key is that of another certificate.
    pub fn from_parts(
        certificates: CertificateChain,
        private_key: PrivateKey,
    ) -> Result<Self, error::KeyPair> {
        let pair = Self::unchecked_from_parts(certificates, private_key);
        pair.certified()?;
        Ok(pair)
    }

    /// Pairs a certificate chain with its key without validation.
    pub const fn unchecked_from_parts(
        certificates: CertificateChain,
        private_key: PrivateKey,
    ) -> Self {
        Self {
            certificates,
            private_key,
        }
    }

    /// Returns the pair for rustls.
    #[doc(hidden)]
    pub fn certified(&self) -> Result<CertifiedKey, error::KeyPair> {
        let failed = |error: String| error::KeyPair { error };
        let key = self.private_key.parse();
        let key = key.map_err(|error| failed(error.to_owned()))?;
        let certificates = self.certificates.iter();
        let certificates = certificates.map(|one| one.as_ref().to_vec().into());
        let certified =
            CertifiedKey::from_der(certificates.collect(), key.clone_key(), &default_provider());
        certified.map_err(|error| failed(error.to_string()))
    }

    /// Returns the certificate chain.
    pub const fn certificate_chain(&self) -> &CertificateChain {
        &self.certificates
    }

    /// Returns the certificate of the server.
    pub fn end_entity_certificate(&self) -> &Certificate {
        self.certificates.end_entity_certificate()
    }

    /// Returns the private key.
    pub const fn private_key(&self) -> &PrivateKey {
        &self.private_key
    }

    /// Returns both.
    pub const fn parts(&self) -> (&CertificateChain, &PrivateKey) {
        (&self.certificates, &self.private_key)
    }

    /// Returns both.
    #[must_use]
    pub fn into_parts(self) -> (CertificateChain, PrivateKey) {
        (self.certificates, self.private_key)
    }
}

#[cfg(test)]
mod tests {
    use super::KeyPair;
    use crate::tls::PrivateKey;

    #[test]
    fn a_key_belongs_to_its_certificate_alone() {
        let (a, b) = (KeyPair::new_self_signed("a"), KeyPair::new_self_signed("b"));
        let chain = a.certificate_chain().clone();
        assert!(KeyPair::from_parts(chain.clone(), a.private_key().clone()).is_ok());
        assert!(KeyPair::from_parts(chain, b.private_key().clone()).is_err());
        assert!(PrivateKey::from_der(&b"no key"[..]).is_err());
        assert!(KeyPair::try_self_signed("ä").is_err());
        let shown = format!("{:?}", a.private_key());
        assert_eq!(shown, "PrivateKey(..)");
    }
}

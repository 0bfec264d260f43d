//! X.509 certificate chains.

use std::ops::Index;

use serde::{Deserialize, Serialize};

use super::fields::Fields;
use super::{Certificate, error};

/// An end-entity certificate, followed by its issuers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CertificateChain(Vec<Certificate>);

impl CertificateChain {
    /// Validates a chain, which starts with the server's certificate.
    ///
    /// # Errors
    ///
    /// [`error::CertificateChain`] if there is none, or one of them cannot be used.
    pub fn from_certificates(
        certificates: impl Into<Vec<Certificate>>,
    ) -> Result<Self, error::CertificateChain> {
        let certificates = certificates.into();
        match check(&certificates) {
            Ok(()) => Ok(Self(certificates)),
            Err(error) => Err(error::CertificateChain {
                error,
                certificates,
            }),
        }
    }

    /// Wraps the certificates without validation.
    ///
    /// # Panics
    ///
    /// Panics if there is none.
    pub fn unchecked_from_certificates(certificates: impl Into<Vec<Certificate>>) -> Self {
        let certificates = certificates.into();
        assert!(!certificates.is_empty(), "there is no certificate");
        Self(certificates)
    }

    /// Returns the certificate of the server.
    pub fn end_entity_certificate(&self) -> &Certificate {
        &self.0[0]
    }

    /// Returns the certificate of the server.
    #[must_use]
    pub fn into_end_entity_certificate(mut self) -> Certificate {
        self.0.swap_remove(0)
    }

    /// Returns all certificates, starting with the server's.
    pub fn iter(&self) -> std::slice::Iter<'_, Certificate> {
        self.0.iter()
    }

    /// Returns the certificate at `index`, if there is one.
    #[must_use]
    pub fn get(&self, index: usize) -> Option<&Certificate> {
        self.0.get(index)
    }
}

impl AsRef<[Certificate]> for CertificateChain {
    fn as_ref(&self) -> &[Certificate] {
        &self.0
    }
}

impl From<CertificateChain> for Vec<Certificate> {
    fn from(chain: CertificateChain) -> Self {
        chain.0
    }
}

impl TryFrom<Vec<Certificate>> for CertificateChain {
    type Error = error::CertificateChain;

    fn try_from(certificates: Vec<Certificate>) -> Result<Self, Self::Error> {
        Self::from_certificates(certificates)
    }
}

impl IntoIterator for CertificateChain {
    type Item = Certificate;
    type IntoIter = std::vec::IntoIter<Certificate>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'a> IntoIterator for &'a CertificateChain {
    type Item = &'a Certificate;
    type IntoIter = std::slice::Iter<'a, Certificate>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// The first is the end-entity certificate. The others are CA certificates, which need no host name.
fn check(certificates: &[Certificate]) -> Result<(), String> {
    let (host, authorities) = certificates
        .split_first()
        .ok_or("there is no certificate")?;
    Certificate::from_der(host.as_ref()).map_err(|wrong| wrong.error)?;
    authorities
        .iter()
        .try_for_each(|one| Fields::read_valid(one.as_ref()).map(drop))
}

impl Index<usize> for CertificateChain {
    type Output = Certificate;

    fn index(&self, index: usize) -> &Self::Output {
        &self.0[index]
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};

    use super::*;

    #[test]
    fn ca_certificates_need_no_host_name() {
        let certificate = |names: Vec<String>| {
            let mut parameters = CertificateParams::new(names).unwrap();
            parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            let signed = parameters.self_signed(&KeyPair::generate().unwrap());
            Certificate::unchecked_from_der(signed.unwrap().der().to_vec())
        };
        let host = certificate(vec!["db.example.com".to_owned()]);
        let authority = certificate(Vec::new());
        let chain = [host.clone(), authority.clone()];
        assert_eq!(
            CertificateChain::from_certificates(chain).unwrap().0.len(),
            2
        );
        for wrong in [
            vec![],
            vec![authority, host.clone()],
            vec![host, Certificate::unchecked_from_der([1])],
        ] {
            assert!(CertificateChain::from_certificates(wrong).is_err());
        }
    }
}

//! X.509 certificates.

use std::ops::Range;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use super::error;
use super::fields::Fields;

/// A certificate in DER.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Certificate(Vec<u8>);

impl Certificate {
    /// Parses one certificate, which must be valid now and have a subject alternative name.
    ///
    /// # Errors
    ///
    /// [`error::Certificate`] if they are something else.
    pub fn from_der(certificate: impl Into<Vec<u8>>) -> Result<Self, error::Certificate> {
        let certificate = certificate.into();
        match check(&certificate) {
            Ok(()) => Ok(Self(certificate)),
            Err(error) => Err(error::Certificate { error, certificate }),
        }
    }

    /// Wraps the bytes of a certificate without validation.
    pub fn unchecked_from_der(certificate: impl Into<Vec<u8>>) -> Self {
        Self(certificate.into())
    }

    /// Returns the names of the hosts that it is for.
    pub fn domains(&self) -> Vec<String> {
        let fields = Fields::read(&self.0).ok();
        fields.and_then(|one| one.domains).unwrap_or_default()
    }

    /// Returns the validity period, or `None` if it cannot be parsed. Times before 1970 are clamped.
    pub fn validity(&self) -> Option<Range<SystemTime>> {
        Some(Fields::read(&self.0).ok()?.validity)
    }

    /// Returns whether it names itself as its issuer. The signature is not checked.
    #[must_use]
    pub fn is_self_issued(&self) -> bool {
        Fields::read(&self.0).is_ok_and(|fields| fields.is_self_issued)
    }
}

/// Fails unless it is the certificate of a host.
fn check(certificate: &[u8]) -> Result<(), String> {
    match Fields::read_valid(certificate)?.domains {
        Some(_) => Ok(()),
        None => Err(
            "it names no host (subject alternative name): the certificate of the host is needed, \
             not that of its authority"
                .to_owned(),
        ),
    }
}

impl AsRef<[u8]> for Certificate {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl From<Certificate> for Vec<u8> {
    fn from(certificate: Certificate) -> Self {
        certificate.0
    }
}

impl TryFrom<Vec<u8>> for Certificate {
    type Error = error::Certificate;

    fn try_from(certificate: Vec<u8>) -> Result<Self, Self::Error> {
        Self::from_der(certificate)
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::Certificate;
    use crate::tls::KeyPair;

    #[test]
    fn an_invalid_certificate_is_refused_with_the_reason() {
        let pair = KeyPair::new_self_signed("a.example");
        let mut bytes = Vec::from(pair.end_entity_certificate().clone());
        assert_eq!(
            Certificate::from_der(bytes.clone()).unwrap().domains(),
            ["a.example"]
        );
        let validity = pair.end_entity_certificate().validity().unwrap();
        assert!(validity.contains(&SystemTime::now()));
        assert!(pair.end_entity_certificate().is_self_issued());
        bytes.push(0);
        let refused = Certificate::from_der(bytes.clone()).unwrap_err();
        assert!(refused.to_string().contains("trailing bytes"), "{refused}");
        assert_eq!(refused.certificate, bytes);
        assert!(Certificate::from_der(&b"nonsense"[..]).is_err());
        assert!(
            Certificate::unchecked_from_der(&b"nonsense"[..])
                .domains()
                .is_empty()
        );
        assert_eq!(
            Certificate::unchecked_from_der(&b"nonsense"[..]).validity(),
            None
        );
    }
}

//! X.509 certificates.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate};

use super::error;

/// A certificate, in the form DER.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Certificate(Vec<u8>);

impl Certificate {
    /// Takes the bytes of one certificate, which has not expired and says whom it is for.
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

    /// Takes the bytes of a certificate as they are.
    #[must_use]
    pub fn unchecked_from_der(certificate: impl Into<Vec<u8>>) -> Self {
        Self(certificate.into())
    }

    /// Returns the names of the hosts that it is for.
    #[must_use]
    pub fn domains(&self) -> Vec<String> {
        let Ok((_, certificate)) = X509Certificate::from_der(&self.0) else {
            return Vec::new();
        };
        let names = certificate.subject_alternative_name().ok().flatten();
        let names = names.iter().flat_map(|names| &names.value.general_names);
        let names = names.filter_map(|name| match name {
            GeneralName::DNSName(name) => Some((*name).to_owned()),
            _ => None,
        });
        names.collect()
    }

    /// Returns from when until when it is valid, or nothing if it cannot be read.
    #[must_use]
    pub fn validity(&self) -> Option<Range<SystemTime>> {
        let (_, certificate) = X509Certificate::from_der(&self.0).ok()?;
        let validity = certificate.validity();
        Some(time(validity.not_before)..time(validity.not_after))
    }

    /// Returns whether it names itself as its issuer. The signature is not checked.
    #[must_use]
    pub fn is_self_issued(&self) -> bool {
        X509Certificate::from_der(&self.0)
            .is_ok_and(|(_, one)| one.issuer().as_raw() == one.subject().as_raw())
    }
}

fn time(time: ASN1Time) -> SystemTime {
    let seconds = u64::try_from(time.timestamp()).unwrap_or(0);
    let time = SystemTime::UNIX_EPOCH.checked_add(Duration::from_secs(seconds));
    time.unwrap_or(SystemTime::UNIX_EPOCH)
}

/// Fails unless it is the certificate of a host.
fn check(certificate: &[u8]) -> Result<(), String> {
    match valid(certificate)?.subject_alternative_name() {
        Ok(Some(_)) => Ok(()),
        _ => Err("it does not say which hosts it is for (subject alternative name)".to_owned()),
    }
}

/// Reads a certificate of a host or an authority, which has not expired.
pub(super) fn valid(certificate: &[u8]) -> Result<X509Certificate<'_>, String> {
    let (rest, certificate) =
        X509Certificate::from_der(certificate).map_err(|error| error.to_string())?;
    if !rest.is_empty() {
        return Err("there are bytes behind it".to_owned());
    }
    let validity = certificate.validity();
    if !validity.is_valid() {
        return Err(format!(
            "it is valid from {} to {}",
            validity.not_before, validity.not_after
        ));
    }
    Ok(certificate)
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
    fn what_is_not_one_certificate_is_refused_with_the_reason() {
        let pair = KeyPair::new_self_signed("a.example");
        let mut bytes = Vec::from(pair.end_entity_certificate().clone());
        assert_eq!(
            Certificate::from_der(bytes.clone()).unwrap().domains(),
            ["a.example"]
        );
        let validity = pair.end_entity_certificate().validity().unwrap();
        assert!(validity.contains(&SystemTime::now()));
        bytes.push(0);
        let refused = Certificate::from_der(bytes.clone()).unwrap_err();
        assert!(refused.to_string().contains("bytes behind it"), "{refused}");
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

//! A parser for the few fields of a certificate (RFC 5280, section 4.1) that we show or check. Verification is up to
//! rustls.

use std::ops::Range;
use std::time::{Duration, SystemTime};

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{DateTime, Decode, ErrorKind, Reader, SliceReader, Tag, TagNumber, Tagged};

/// The object identifier 2.5.29.17.
const SUBJECT_ALTERNATIVE_NAME: &[u8] = &[0x55, 0x1d, 0x11];

const VERSION: TagNumber = TagNumber(0);
const EXTENSIONS: TagNumber = TagNumber(3);
const DNS_NAME: TagNumber = TagNumber(2);

pub(super) struct Fields {
    pub is_self_issued: bool,
    pub validity: Range<SystemTime>,
    /// The domains among its subject alternative names. None if it has no such extension.
    pub domains: Option<Vec<String>>,
}

impl Fields {
    /// Parses one certificate, and rejects trailing bytes.
    pub fn read(certificate: &[u8]) -> Result<Self, String> {
        if certificate.trim_ascii_start().starts_with(b"-----") {
            return Err("it is PEM, not DER: `openssl x509 -outform der` converts it".to_owned());
        }
        let fields = AnyRef::from_der(certificate).and_then(Self::of);
        fields.map_err(|error| match error.kind() {
            ErrorKind::TrailingData { .. } => "it has trailing bytes".to_owned(),
            _ => format!("it is not X.509 in DER: {error}"),
        })
    }

    /// Reads a certificate that is valid now.
    pub fn read_valid(certificate: &[u8]) -> Result<Self, String> {
        let fields = Self::read(certificate)?;
        let (Range { start, end }, now) = (fields.validity.clone(), SystemTime::now());
        let (fault, time) = if now < start {
            ("it is not valid before", start)
        } else if now > end {
            ("it has expired at", end)
        } else {
            return Ok(fields);
        };
        let time = DateTime::from_system_time(time).map_err(|error| error.to_string())?;
        Err(format!("{fault} {time}"))
    }

    fn of(certificate: AnyRef<'_>) -> der::Result<Self> {
        let malformed = || der::Error::from(Tag::Sequence.value_error());
        let [signed, _algorithm, _signature] = sequence(certificate)?[..] else {
            return Err(malformed());
        };
        let mut fields = sequence(signed)?;
        fields.retain(|field| field.tag() != VERSION.context_specific(true));
        let [_serial, _algorithm, issuer, validity, subject, _key, ..] = fields[..] else {
            return Err(malformed());
        };
        let [start, end] = sequence(validity)?[..] else {
            return Err(malformed());
        };
        let is_extensions = |field: &&AnyRef<'_>| field.tag() == EXTENSIONS.context_specific(true);
        let extensions = fields.iter().find(is_extensions);
        Ok(Self {
            is_self_issued: issuer == subject,
            validity: time(start)..time(end),
            domains: extensions.map_or(Ok(None), |all| domains(all.value()))?,
        })
    }
}

fn sequence(sequence: AnyRef<'_>) -> der::Result<Vec<AnyRef<'_>>> {
    sequence.tag().assert_eq(Tag::Sequence)?;
    let (mut reader, mut items) = (SliceReader::new(sequence.value())?, Vec::new());
    while !reader.is_finished() {
        items.push(reader.decode()?);
    }
    Ok(items)
}

/// An invalid time, or one before 1970, counts as 1970. Some programs write the year 1 for "always".
fn time(time: AnyRef<'_>) -> SystemTime {
    let since = match time.tag() {
        Tag::UtcTime => time.decode_as().map(|at: UtcTime| at.to_unix_duration()),
        _ => time
            .decode_as()
            .map(|at: GeneralizedTime| at.to_unix_duration()),
    };
    let time = SystemTime::UNIX_EPOCH.checked_add(since.unwrap_or(Duration::ZERO));
    time.unwrap_or(SystemTime::UNIX_EPOCH)
}

fn domains(extensions: &[u8]) -> der::Result<Option<Vec<String>>> {
    for extension in sequence(AnyRef::from_der(extensions)?)? {
        // Skip the optional `critical` flag.
        if let [id, .., value] = sequence(extension)?[..]
            && id.value() == SUBJECT_ALTERNATIVE_NAME
        {
            let names = sequence(AnyRef::from_der(value.value())?)?.into_iter();
            let names = names.filter(|name| name.tag() == DNS_NAME.context_specific(false));
            let names = names.map(|name| String::from_utf8_lossy(name.value()).into_owned());
            return Ok(Some(names.collect()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, IsCa, Issuer, KeyPair, date_time_ymd};

    use super::*;

    /// For two domains and an address, by an authority.
    fn issued(from_year: i32, to_year: i32) -> Vec<u8> {
        let mut authority = CertificateParams::default();
        authority.distinguished_name.push(DnType::CommonName, "CA");
        let authority = Issuer::new(authority, KeyPair::generate().unwrap());
        let names = ["a.example", "10.0.0.1", "*.b.example"].map(str::to_owned);
        let mut host = CertificateParams::new(names).unwrap();
        host.not_before = date_time_ymd(from_year, 1, 1);
        host.not_after = date_time_ymd(to_year, 1, 1);
        (host.is_ca, host.use_authority_key_identifier_extension) = (IsCa::ExplicitNoCa, true);
        let signed = host.signed_by(&KeyPair::generate().unwrap(), &authority);
        signed.unwrap().der().to_vec()
    }

    #[test]
    fn names_and_both_forms_of_time_are_read() {
        let fields = Fields::read_valid(&issued(2000, 2100)).unwrap();
        assert_eq!(fields.domains.unwrap(), ["a.example", "*.b.example"]);
        assert!(!fields.is_self_issued);
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        assert_eq!(fields.validity, at(946_684_800)..at(4_102_444_800));
        let always = Fields::read_valid(&issued(1, 2100)).unwrap();
        assert_eq!(always.validity.start, at(0));
    }

    #[test]
    fn a_validation_error_states_the_reason() {
        let fault = |bytes: &[u8]| Fields::read_valid(bytes).err().unwrap();
        assert_eq!(
            fault(&issued(2000, 2001)),
            "it has expired at 2001-01-01T00:00:00Z"
        );
        assert_eq!(
            fault(&issued(2900, 2901)),
            "it is not valid before 2900-01-01T00:00:00Z"
        );
        assert!(fault(b"-----BEGIN CERTIFICATE-----").contains("PEM"));
    }

    #[test]
    fn a_truncated_certificate_is_refused_and_no_changed_byte_panics() {
        let whole = issued(2000, 2100);
        for place in 0..whole.len() {
            assert!(Fields::read(&whole[..place]).is_err());
            for byte in [0, 1, 0x30, 0x7f, 0x80, 0x84, 0x88, 0xff] {
                let mut changed = whole.clone();
                changed[place] = byte;
                let _ = Fields::read_valid(&changed);
            }
        }
    }
}

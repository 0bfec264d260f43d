//! The row format of documents: a format tag, the revision and the contents.
//!
//! Form, 1 byte ‖ revision counter, 4 bytes little-endian ‖ SHA-256, 32 bytes ‖ payload. The payload depends on the
//! form:
//!
//! - `01`: the contents.
//! - `01` with [encoding](super::packing) bits: their length, 2 bytes little-endian ‖ the encoded contents.
//! - `02`, with or without such bits: the length of the [`overflow`] contents, 8 bytes little-endian.
//! - `09`, with or without such bits: their length, varint ‖ if encoded, their length without [field
//!   names](super::field_names), varint ‖ the contents without field names. In this form, the counter is a varint.
//! - `19`: the same without the SHA-256, which is computed when a small document is read.
//!
//! With the bit `80`, the [payer](crate::usage) follows the form, in 8 bytes little-endian.

use std::borrow::Cow;

use bonsaidb_core::document::{DocumentId, Header, OwnedDocument, Revision};
use bonsaidb_core::internal::catalog::versions;
use bonsaidb_core::internal::expr::evaluate::Contents;
use bonsaidb_pot::Dictionary;
use bonsaidb_store::Read;

use super::overflow::{self, INLINE_BYTES_MAX};
use super::packing::{PLAIN, Packing, damaged};
use crate::{Result, varint};

/// The contents are in the value.
const INLINE: u8 = 1;

/// The contents are in overflow rows.
const OVERFLOW: u8 = 2;

/// The field names are stripped.
const STRIPPED: u8 = 8;

/// The hash is not stored.
const UNHASHED: u8 = 16;

/// The bit of a row with a payer.
const CHARGED: u8 = 128;

/// The longest contents without a stored hash. They take three blocks of SHA-256, and it would be a fifth of their row or more.
const UNHASHED_BYTES_MAX: usize = 183;

/// The size of the header before verbatim contents.
const HEADER_BYTES: usize = 1 + REVISION_BYTES;

/// The size of a stored revision, here and in view entries.
pub const REVISION_BYTES: usize = 4 + 32;

/// The placeholder for a revision that is unreadable, or that an index entry does not store.
pub const UNKNOWN: Revision = Revision {
    id: 0,
    sha256: [0; 32],
};

/// Returns the row of a document, and its overflow pieces.
pub(crate) fn pack(
    packing: &Packing,
    revision: Revision,
    contents: &[u8],
) -> (Vec<u8>, Vec<Vec<u8>>) {
    if contents.len() > INLINE_BYTES_MAX {
        let (encodings, pieces) = overflow::encode(packing, contents);
        let length = (contents.len() as u64).to_le_bytes();
        return (join(OVERFLOW | encodings, revision, &length, &[]), pieces);
    }
    let (encoding, bytes) = packing.encode(contents);
    #[allow(clippy::cast_possible_truncation)] // at most INLINE_BYTES_MAX
    let length = (contents.len() as u16).to_le_bytes();
    let length = if encoding == PLAIN { &[][..] } else { &length };
    let inline = join(INLINE | encoding, revision, length, &bytes);
    (inline, Vec::new())
}

/// Returns the stored form of a document whose contents have `length` bytes with their names.
pub(crate) fn pack_stripped(
    packing: &Packing,
    revision: Revision,
    length: usize,
    stripped: &[u8],
) -> Vec<u8> {
    let (encoding, encoded) = packing.encode(stripped);
    let mut bytes = Vec::with_capacity(HEADER_BYTES + 7 + encoded.len());
    let has_hash = length > UNHASHED_BYTES_MAX;
    bytes.push(INLINE | STRIPPED | encoding | if has_hash { 0 } else { UNHASHED });
    varint::push(revision.id.into(), &mut bytes);
    if has_hash {
        bytes.extend_from_slice(&revision.sha256);
    }
    varint::push(length as u64, &mut bytes);
    if encoding != PLAIN {
        varint::push(stripped.len() as u64, &mut bytes);
    }
    bytes.extend_from_slice(&encoded);
    bytes
}

fn join(form: u8, revision: Revision, length: &[u8], contents: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER_BYTES + length.len() + contents.len());
    bytes.push(form);
    push_revision(revision, &mut bytes);
    bytes.extend_from_slice(length);
    bytes.extend_from_slice(contents);
    bytes
}

/// The parts of a stored document.
struct Parts<'b> {
    /// Its hash is zeros unless it is stored.
    revision: Revision,
    encoding: u8,
    /// The decoded length of the contents.
    length: usize,
    /// The inline contents, or `None` for overflow.
    inline: Option<&'b [u8]>,
    is_stripped: bool,
}

impl<'b> Parts<'b> {
    /// Returns the contents without field names, if the row has them.
    #[inline]
    fn stripped(&self, id: &[u8]) -> Result<Option<Cow<'b, [u8]>>> {
        let Some(mut stripped) = self.inline.filter(|_| self.is_stripped) else {
            return Ok(None);
        };
        if self.encoding == PLAIN {
            return Ok(Some(stripped.into()));
        }
        let length = varint::split_length(&mut stripped).ok_or_else(|| damaged(id))?;
        let mut decoded = Vec::new();
        Packing::decode(self.encoding, stripped, length, id, &mut decoded)?;
        Ok(Some(decoded.into()))
    }

    #[inline]
    fn append_contents(
        &self,
        reader: &(impl Read + ?Sized),
        packing: &Packing,
        id: &[u8],
        contents: &mut Vec<u8>,
    ) -> Result<()> {
        match (self.stripped(id)?, self.inline) {
            (Some(stripped), _) => {
                let names = &packing.names;
                if !names.restore(reader, &stripped, self.length, contents)? {
                    return Err(damaged(id));
                }
            }
            (None, Some(stored)) => {
                Packing::decode(self.encoding, stored, self.length, id, contents)?;
            }
            (None, None) => {
                match overflow::read(reader, packing.overflow, id, self.encoding, self.length)? {
                    overflow if contents.is_empty() => *contents = overflow,
                    overflow => contents.extend_from_slice(&overflow),
                }
            }
        }
        Ok(())
    }
}

/// Parses a row. `id` is for the error.
#[inline]
fn split<'b>(bytes: &'b [u8], id: &[u8]) -> Result<Parts<'b>> {
    try_split(bytes).ok_or_else(|| damaged(id))
}

#[inline]
fn try_split(bytes: &[u8]) -> Option<Parts<'_>> {
    let (form, mut rest) = match bytes.split_first()? {
        (form @ CHARGED.., rest) => (form & !CHARGED, rest.get(8..)?),
        (form, rest) => (*form, rest),
    };
    if form & (INLINE | OVERFLOW | STRIPPED) == INLINE | STRIPPED {
        let id = varint::split(&mut rest)?.try_into().ok()?;
        let (sha256, mut rest) = match form & UNHASHED {
            0 => rest.split_first_chunk()?,
            _ => (&UNKNOWN.sha256, rest),
        };
        let length =
            varint::split_length(&mut rest).filter(|length| *length <= INLINE_BYTES_MAX)?;
        let revision = Revision {
            id,
            sha256: *sha256,
        };
        return Some(Parts {
            revision,
            encoding: form & !(INLINE | STRIPPED | UNHASHED),
            length,
            inline: Some(rest),
            is_stripped: true,
        });
    }
    let (revision, rest) = split_revision(rest)?;
    let encoding = form & !(INLINE | OVERFLOW);
    let (length, inline) = match form & (INLINE | OVERFLOW) {
        INLINE if encoding == PLAIN => (rest.len(), Some(rest)),
        INLINE => {
            let (length, contents) = rest.split_first_chunk()?;
            (u16::from_le_bytes(*length).into(), Some(contents))
        }
        OVERFLOW => {
            let length = u64::from_le_bytes(rest.try_into().ok()?);
            (usize::try_from(length).ok()?, None)
        }
        _ => return None,
    };
    Some(Parts {
        revision,
        encoding,
        length,
        inline,
        is_stripped: false,
    })
}

/// Returns the length of the overflow contents, or 0.
pub fn overflow_length(bytes: &[u8], id: &[u8]) -> Result<usize> {
    let parts = split(bytes, id)?;
    Ok(parts.inline.map_or(parts.length, |_| 0))
}

/// Returns the size of the decoded document and its id.
#[inline]
pub(crate) fn length(bytes: &[u8], id: &[u8]) -> Result<usize> {
    Ok(id.len() + HEADER_BYTES + split(bytes, id)?.length)
}

/// Returns the length of the contents in a row.
pub fn contents_length(bytes: &[u8], id: &[u8]) -> Result<usize> {
    Ok(split(bytes, id)?.length)
}

/// Returns the counter of a row's revision.
pub(crate) fn counter(bytes: &[u8]) -> Option<u32> {
    Some(try_split(bytes)?.revision.id)
}

/// Returns the end user who pays for a row.
#[inline]
pub fn payer(bytes: &[u8]) -> Option<u64> {
    let [CHARGED..=u8::MAX, rest @ ..] = bytes else {
        return None;
    };
    rest.first_chunk().copied().map(u64::from_le_bytes)
}

/// Adds the payer to a new row.
pub(crate) fn set_payer(row: &mut Vec<u8>, payer: u64) {
    let end = row.len();
    row.extend_from_slice(&[0; 8]);
    row.copy_within(1..end, 9);
    row[0] |= CHARGED;
    row[1..9].copy_from_slice(&payer.to_le_bytes());
}

/// Whether the second of two stored values is a later revision of a document, or a later state of a dictionary.
pub fn is_newer(one: &[u8], other: &[u8]) -> bool {
    counter(one) < counter(other)
        || (other.starts_with(one) && bonsaidb_pot::Dictionary::from_bytes(other).is_some())
}

/// Returns whether a row has a [short](super::replaced::SHORT_BYTES_MAX) document.
pub(crate) fn is_short(bytes: &[u8]) -> bool {
    try_split(bytes).is_none_or(|parts| parts.length <= super::replaced::SHORT_BYTES_MAX)
}

/// Returns the contents of a row without their field names, if it has that form.
pub(super) fn stripped(bytes: &[u8]) -> Option<Cow<'_, [u8]>> {
    try_split(bytes)?.stripped(&[]).ok()?
}

/// Adds the hash to a revision that was read without it.
#[inline]
pub(crate) fn with_hash(revision: Revision, contents: &[u8]) -> Revision {
    if revision.sha256 == UNKNOWN.sha256 {
        Revision::with_id(revision.id, contents)
    } else {
        revision
    }
}

/// Reads the revision of a stored document; `id` is for the error.
pub fn revision(
    reader: &(impl Read + ?Sized),
    packing: &Packing,
    bytes: &[u8],
    id: &[u8],
) -> Result<Revision> {
    let (parts, mut contents) = (split(bytes, id)?, Vec::new());
    if parts.revision.sha256 != UNKNOWN.sha256 {
        return Ok(parts.revision);
    }
    match parts.append_contents(reader, packing, id, &mut contents) {
        // A damaged document needs a revision too, by which it is replaced or deleted.
        Err(error) if error.is_damaged_data() => Ok(with_hash(parts.revision, bytes)),
        read => read.map(|()| with_hash(parts.revision, &contents)),
    }
}

/// Reads the header of a stored document.
pub fn header(
    reader: &(impl Read + ?Sized),
    packing: &Packing,
    bytes: &[u8],
    id: DocumentId,
) -> Result<Header> {
    let revision = revision(reader, packing, bytes, &id)?;
    Ok(Header { id, revision })
}

/// Reads the [version](versions) of a stored document. It decodes at most one overflow piece.
pub(crate) fn version(
    reader: &impl Read,
    packing: &Packing,
    bytes: &[u8],
    id: &DocumentId,
) -> Result<u16> {
    let parts = split(bytes, id)?;
    let in_place = match (parts.inline, parts.encoding) {
        (Some(stripped), PLAIN) if parts.is_stripped => packing.names.version(stripped),
        (Some(plain), PLAIN) => Some(versions::split(plain).0),
        (Some(_), _) => None,
        (None, encoding) => {
            let length = parts.length.min(overflow::PIECE_BYTES);
            Some(
                versions::split(&overflow::read(
                    reader,
                    packing.overflow,
                    id,
                    encoding,
                    length,
                )?)
                .0,
            )
        }
    };
    match in_place {
        Some(version) => Ok(version),
        None => Ok(versions::split(&document(reader, packing, bytes, id.clone())?.contents).0),
    }
}

/// Decodes a document row.
pub fn document(
    reader: &(impl Read + ?Sized),
    packing: &Packing,
    bytes: &[u8],
    id: DocumentId,
) -> Result<OwnedDocument> {
    let mut contents = Vec::new();
    let header = append_contents(reader, packing, bytes, id, &mut contents)?;
    Ok(OwnedDocument {
        header,
        contents: contents.into(),
    })
}

/// Like [`document`], but a small document lacks its [hash](with_hash).
pub(crate) fn unhashed_document(
    reader: &(impl Read + ?Sized),
    packing: &Packing,
    bytes: &[u8],
    id: DocumentId,
) -> Result<OwnedDocument> {
    let (parts, mut contents) = (split(bytes, &id)?, Vec::new());
    parts.append_contents(reader, packing, &id, &mut contents)?;
    let revision = parts.revision;
    Ok(OwnedDocument {
        header: Header { id, revision },
        contents: contents.into(),
    })
}

/// Returns the contents of a row for evaluation. Only compressed and overflow contents are copied, to `buffer`.
#[inline]
pub(crate) fn contents<'a>(
    reader: &impl Read,
    packing: &Packing,
    names: &'a Dictionary,
    (id, bytes): (&[u8], &'a [u8]),
    buffer: &'a mut Vec<u8>,
) -> Result<Contents<'a>> {
    let parts = split(bytes, id)?;
    Ok(match (parts.inline, parts.encoding) {
        (Some(stripped), PLAIN) if parts.is_stripped => {
            Contents::Stripped(names, stripped, parts.length)
        }
        (Some(plain), PLAIN) => Contents::Plain(plain),
        _ => {
            buffer.clear();
            parts.append_contents(reader, packing, id, buffer)?;
            Contents::Plain(buffer)
        }
    })
}

/// Appends the contents of a stored document, and returns its header.
#[inline]
pub(crate) fn append_contents(
    reader: &(impl Read + ?Sized),
    packing: &Packing,
    bytes: &[u8],
    id: DocumentId,
    contents: &mut Vec<u8>,
) -> Result<Header> {
    let (parts, start) = (split(bytes, &id)?, contents.len());
    parts.append_contents(reader, packing, &id, contents)?;
    let revision = with_hash(parts.revision, &contents[start..]);
    Ok(Header { id, revision })
}

/// Appends a revision in [`REVISION_BYTES`] bytes.
pub fn push_revision(revision: Revision, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&revision.id.to_le_bytes());
    bytes.extend_from_slice(&revision.sha256);
}

/// Splits a revision off the front of `bytes`.
pub fn split_revision(bytes: &[u8]) -> Option<(Revision, &[u8])> {
    let (id, rest) = bytes.split_first_chunk()?;
    let (sha256, rest) = rest.split_first_chunk()?;
    let revision = Revision {
        id: u32::from_le_bytes(*id),
        sha256: *sha256,
    };
    Some((revision, rest))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_store::{Database, MemoryFolder, Options, Plan, Store};

    use super::*;
    use crate::Error;
    use crate::compression::Compression;

    const ID: &[u8] = b"id";

    fn database() -> (Store, Database) {
        let store = Store::open(Arc::new(MemoryFolder::new()), Options::default()).unwrap();
        let database = store.database("test").unwrap();
        (store, database)
    }

    fn packing(database: &Database, compression: Option<Compression>) -> Packing {
        let overflow = database.table("contents").unwrap();
        Packing {
            overflow,
            compression,
            names: crate::documents::field_names::FieldNames::default(),
        }
    }

    /// Stores a document over one with `before` bytes of overflow.
    fn store(database: &Database, packing: &Packing, before: usize, contents: &[u8]) -> Vec<u8> {
        let (inline, pieces) = pack(packing, Revision::with_id(7, contents), contents);
        let mut pieces = Some(pieces);
        let put = |plan: &mut Plan<'_>| {
            overflow::replace(plan, packing.overflow, ID, before, pieces.take().unwrap());
            Ok::<_, Error>(())
        };
        database.transact(put).unwrap();
        inline
    }

    fn read(database: &Database, packing: &Packing, bytes: &[u8]) -> Result<OwnedDocument> {
        let id = DocumentId::try_from(ID).unwrap();
        document(&database.snapshot().unwrap(), packing, bytes, id)
    }

    /// Returns compressible bytes.
    fn text(length: usize) -> Vec<u8> {
        let words = (0_u32..).flat_map(|number| format!("word {}, ", number % 97).into_bytes());
        words.take(length).collect()
    }

    #[test]
    fn stored_documents_round_trip() {
        let (_store, database) = database();
        let mut before = 0;
        for compression in [None, Some(Compression::Lz4)] {
            let packing = packing(&database, compression);
            for length in [0, 127, 128, 32_000, 32_001, 65_000, 65_001, 200_000] {
                let contents = text(length);
                let bytes = store(&database, &packing, before, &contents);
                before = overflow_length(&bytes, ID).unwrap();
                assert_eq!(before, if length > 32_000 { length } else { 0 });
                let encoding = if cfg!(feature = "compression") && length >= 128 {
                    compression.map_or(0, |_| 4)
                } else {
                    0
                };
                assert_eq!(bytes[0], if before > 0 { 2 } else { 1 } | encoding);
                let revision = Revision::with_id(7, &contents);
                let stored = super::revision(&database.snapshot().unwrap(), &packing, &bytes, ID);
                assert_eq!(stored.unwrap(), revision);
                // Reads do not depend on the configured compression.
                let packing = super::tests::packing(&database, None);
                let copied = read(&database, &packing, &bytes).unwrap();
                assert_eq!(copied.header.revision, revision);
                assert!(*copied.contents == *contents);
            }
        }
    }

    #[test]
    fn mismatched_lengths_are_errors() {
        let (_store, database) = database();
        let contents = text(2_000_000);
        let mut before = 0;
        for compression in [None, Some(Compression::Lz4)] {
            let packing = packing(&database, compression);
            let bytes = store(&database, &packing, before, &contents);
            before = contents.len();
            for length in [before - 1, before + 1, before * 2, 1 << 30, usize::MAX] {
                let mut bytes = bytes.clone();
                let at = bytes.len() - 8;
                bytes[at..].copy_from_slice(&(length as u64).to_le_bytes());
                let error = read(&database, &packing, &bytes).unwrap_err();
                assert!(error.to_string().contains("document `id`"), "{error}");
            }
        }
    }

    #[cfg(feature = "compression")]
    #[test]
    fn incompressible_pieces_stay_plain_beside_compressed_ones() {
        let (_store, database) = database();
        let packing = packing(&database, Some(Compression::Lz4));
        let mut number = 1_u64;
        let random = std::iter::repeat_with(|| {
            number = number
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (number >> 56) as u8
        });
        let mut contents = random.take(65_000).collect::<Vec<_>>();
        assert_eq!(pack(&packing, Revision::new(&contents), &contents).0[0], 2);
        contents.extend(text(65_000));
        let (bytes, pieces) = pack(&packing, Revision::new(&contents), &contents);
        assert_eq!((bytes[0], pieces[0][0], pieces[1][0]), (6, 0, 4));
        let bytes = store(&database, &packing, 0, &contents);
        assert!(*read(&database, &packing, &bytes).unwrap().contents == *contents);
    }

    #[cfg(not(feature = "compression"))]
    #[test]
    fn compressed_documents_are_errors_that_name_the_feature() {
        let (_store, database) = database();
        let packing = packing(&database, None);
        let bytes = join(INLINE | 4, Revision::new(b""), &[100, 0], b"...");
        let error = read(&database, &packing, &bytes).unwrap_err().to_string();
        assert!(error.contains("document `id`") && error.contains("feature `compression`"));
    }

    #[test]
    fn short_or_unknown_forms_are_errors_that_name_the_document() {
        let (_store, database) = database();
        let packing = packing(&database, Some(Compression::Lz4));
        for length in [0, 1_000, 40_000] {
            let contents = text(length);
            let (bytes, _) = pack(&packing, Revision::new(&contents), &contents);
            // Verbatim contents have no stored length.
            let whole = if bytes[0] == 1 {
                HEADER_BYTES
            } else {
                bytes.len()
            };
            for length in 0..whole {
                let error = read(&database, &packing, &bytes[..length]).unwrap_err();
                assert!(error.to_string().contains("document `id`"), "{error}");
            }
            for form in [0, 3, 0x41, 0x42] {
                let bytes = [&[form], &bytes[1..]].concat();
                assert!(read(&database, &packing, &bytes).is_err(), "{form}");
            }
        }
    }
}

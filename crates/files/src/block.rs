//! The stored format of a block, one chunk of a large file in the database: its bytes, then a 16-byte trailer with its
//! offset and generation (truncation count).

use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::{Error, Result};

/// The position between two blocks of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Boundary {
    /// The number of the block after it.
    pub number: u32,
    /// The byte offset, including bytes that were truncated from the start.
    pub offset: u64,
}

/// Some bytes of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Block {
    pub start: Boundary,
    /// The extent's generation when this block was written.
    pub generation: u64,
    pub bytes: Vec<u8>,
}

impl Block {
    const TRAILER_BYTES: usize = 16;

    /// Encodes a block as a document's contents.
    pub fn contents(bytes: &[u8], offset: u64, generation: u64) -> Vec<u8> {
        let mut contents = Vec::with_capacity(bytes.len() + Self::TRAILER_BYTES);
        contents.extend_from_slice(bytes);
        contents.extend(offset.to_be_bytes());
        contents.extend(generation.to_be_bytes());
        contents
    }

    /// Reads a block.
    pub fn from_document(document: OwnedDocument) -> Result<Self> {
        let (_, number) = from_id(&document.header.id)?;
        let mut bytes = document.contents.0;
        let trailer = bytes
            .split_last_chunk::<{ Self::TRAILER_BYTES }>()
            .filter(|(bytes, _)| !bytes.is_empty())
            .map(|(_, trailer)| u128::from_be_bytes(*trailer))
            .ok_or_else(|| damaged(&document.header.id))?;
        bytes.truncate(bytes.len() - Self::TRAILER_BYTES);
        #[allow(clippy::cast_possible_truncation)] // splits the number into halves
        let (offset, generation) = ((trailer >> 64) as u64, trailer as u64);
        let start = Boundary { number, offset };
        Ok(Self {
            start,
            generation,
            bytes,
        })
    }

    /// Returns the start of the next block.
    pub const fn end(&self) -> Boundary {
        Boundary {
            number: self.start.number.saturating_add(1),
            offset: self.start.offset.saturating_add(self.bytes.len() as u64),
        }
    }
}

/// Returns the id of a block, or of the file's extent, which has the number 0. Blocks of a file have consecutive ids.
pub(crate) fn id(file: u32, number: u32) -> DocumentId {
    DocumentId::from_u64(u64::from(file) << 32 | u64::from(number))
}

/// Returns the file and the number.
pub(crate) fn from_id(id: &DocumentId) -> Result<(u32, u32)> {
    let id = id.deserialize::<u64>()?;
    #[allow(clippy::cast_possible_truncation)] // splits the number into halves
    Ok(((id >> 32) as u32, id as u32))
}

/// Returns the error for a malformed block or extent.
pub(crate) fn damaged(id: &DocumentId) -> Error {
    let what = match from_id(id) {
        Ok((file, 0)) => format!("the extent of file {file}"),
        Ok((file, number)) => format!("block {number} of file {file}"),
        Err(_) => format!("{id:?}"),
    };
    Error::damaged(format!("{what} is damaged"))
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::document::{Header, Revision};

    use super::*;

    fn document(contents: Vec<u8>) -> OwnedDocument {
        OwnedDocument {
            header: Header {
                id: id(7, 3),
                revision: Revision::new(&contents),
            },
            contents: contents.into(),
        }
    }

    #[test]
    fn blocks_round_trip() {
        let block = Block::from_document(document(Block::contents(b"abc", 5, u64::MAX))).unwrap();
        let start = Boundary {
            number: 3,
            offset: 5,
        };
        let expected = Block {
            start,
            generation: u64::MAX,
            bytes: b"abc".to_vec(),
        };
        assert_eq!(block, expected);
        assert_eq!((block.end().number, block.end().offset), (4, 8));
    }

    #[test]
    fn a_malformed_block_is_refused() {
        for length in [0, 15, 16] {
            let error = Block::from_document(document(vec![0; length])).unwrap_err();
            assert!(error.to_string().contains("block 3 of file 7"), "{error}");
        }
    }
}

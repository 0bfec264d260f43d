//! Transparent file encryption: a wrapper that encrypts writes and decrypts reads with AES-XTS, after a
//! [header](super::header) that holds the file's wrapped key.

use std::fmt::{self, Debug};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use super::header::{HEADER_BYTES, Header};
use super::keys::MasterKeys;
use super::xts::{BLOCK_BYTES, Xts};
use crate::error::Result;
use crate::fs::{Backing, Folder, OpenMode, database_folder};

/// The maximum size of one encrypted write.
const CHUNK_BYTES: usize = 1 << 20;

/// A file with transparent encryption.
pub(super) struct EncryptedFile {
    file: Arc<dyn Backing>,
    key: Xts,
}

impl Debug for EncryptedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("EncryptedFile").field(&self.file).finish()
    }
}

impl MasterKeys {
    /// Initializes an empty file as an encrypted one, with a new data key.
    pub(crate) fn create_file(&self, file: Arc<dyn Backing>) -> io::Result<Arc<dyn Backing>> {
        let header = Header::create(self, &*file)?;
        Ok(Arc::new(EncryptedFile::new(file, &header)))
    }

    /// Opens a file that [is encrypted](super::is_encrypted), even if the first copy of its header is lost.
    pub(crate) fn open_file(&self, file: Arc<dyn Backing>) -> io::Result<Arc<dyn Backing>> {
        let header = Header::read(self, &*file)?;
        Ok(Arc::new(EncryptedFile::new(file, &header)))
    }

    /// Returns whether both copies of a file's data key are intact.
    pub(crate) fn has_intact_key(&self, file: &dyn Backing) -> io::Result<bool> {
        Ok(Header::read(self, file)?.is_intact(self, file))
    }

    /// Rewraps a file's data key with the current master key.
    pub(crate) fn rewrap_file_key(&self, file: &dyn Backing) -> io::Result<()> {
        Header::read(self, file)?.rewrap(self, file)
    }
}

impl EncryptedFile {
    fn new(file: Arc<dyn Backing>, header: &Header) -> Self {
        Self {
            file,
            key: Xts::new(&header.key),
        }
    }

    /// Reads whole blocks, and decrypts them.
    fn read_blocks(&self, offset: u64, blocks: &mut [u8]) -> io::Result<()> {
        self.file.read(HEADER_BYTES + offset, blocks)?;
        self.key.decrypt(offset, blocks);
        Ok(())
    }

    /// Reads a block for a partial overwrite, if it exists.
    fn read_edge(&self, offset: u64, block: &mut [u8]) -> io::Result<()> {
        if offset < self.length()? {
            self.read_blocks(offset, block)?;
        }
        Ok(())
    }
}

/// Aligns a byte range to blocks. Returns the aligned offset, the leading padding and the aligned length.
fn blocks_around(offset: u64, count: usize) -> (u64, usize, usize) {
    let before = usize::try_from(offset % BLOCK_BYTES as u64).unwrap_or(0);
    let length = (before + count).next_multiple_of(BLOCK_BYTES);
    (offset - before as u64, before, length)
}

/// Lengths are multiples of a block.
impl Backing for EncryptedFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.file.length()?.saturating_sub(HEADER_BYTES))
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        let (start, before, length) = blocks_around(offset, buffer.len());
        if length == buffer.len() {
            return self.read_blocks(offset, buffer);
        }
        let mut blocks = vec![0; length];
        self.read_blocks(start, &mut blocks)?;
        buffer.copy_from_slice(&blocks[before..before + buffer.len()]);
        Ok(())
    }

    fn will_need(&self, bytes: std::ops::Range<u64>) {
        self.file
            .will_need(HEADER_BYTES + bytes.start..HEADER_BYTES + bytes.end);
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut at = offset;
        for chunk in bytes.chunks(CHUNK_BYTES) {
            let (start, before, length) = blocks_around(at, chunk.len());
            let mut blocks = vec![0; length];
            if length > chunk.len() {
                let last = length - BLOCK_BYTES;
                self.read_edge(start, &mut blocks[..BLOCK_BYTES])?;
                if last > 0 {
                    self.read_edge(start + last as u64, &mut blocks[last..])?;
                }
            }
            blocks[before..before + chunk.len()].copy_from_slice(chunk);
            self.key.encrypt(start, &mut blocks);
            self.file.write(HEADER_BYTES + start, &blocks)?;
            at += chunk.len() as u64;
        }
        Ok(())
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        let length = length.next_multiple_of(BLOCK_BYTES as u64);
        self.file.resize(HEADER_BYTES + length)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn is_unlinked(&self) -> bool {
        self.file.is_unlinked()
    }
}

/// Returns the path of a file in `folder` that is encrypted and belongs to a database of a `wanted` name, if there is one.
///
/// # Errors
///
/// [`Error::Io`](crate::Error::Io).
pub fn find_encrypted(
    folder: &dyn Folder,
    wanted: impl Fn(&str) -> bool,
) -> Result<Option<PathBuf>> {
    for name in folder.database_names()?.iter().filter(|name| wanted(name)) {
        let Some(path) = folder.find_data_file(&database_folder(name))? else {
            continue;
        };
        let is_encrypted = folder
            .open(&path, OpenMode::Read)
            .and_then(|file| super::is_encrypted(&*file));
        if is_encrypted.map_err(|source| folder.error("read", &path, source))? {
            return Ok(Some(folder.locate(&path)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::fs::{Folder, MemoryFolder, OpenMode};

    fn keys(number: u32) -> MasterKeys {
        let keys = MasterKeys::new().unwrap();
        keys.add(number, &[u8::try_from(number).unwrap(); 32]);
        keys
    }

    fn file() -> Arc<dyn Backing> {
        MemoryFolder::new().open("file", OpenMode::Create).unwrap()
    }

    /// Reads and writes at any offset behave as on a plaintext file.
    #[test]
    fn an_encrypted_file_behaves_like_a_plain_one() {
        let plain = file();
        let raw = file();
        let encrypted = keys(1).create_file(Arc::clone(&raw)).unwrap();
        let mut seed = 1_u64;
        let mut next = |end: usize| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as usize % end
        };
        for round in 0..400 {
            let offset = next(20_000) as u64;
            let bytes = vec![u8::try_from(next(256)).unwrap(); next(9_000)];
            plain.write(offset, &bytes).unwrap();
            let length = plain.length().unwrap().next_multiple_of(16);
            plain.resize(length).unwrap();
            encrypted.write(offset, &bytes).unwrap();
            assert_eq!(encrypted.length().unwrap(), length, "round {round}");
            let length = usize::try_from(length).unwrap();
            let from = next(length);
            let mut expected = vec![0; length - from];
            let mut found = expected.clone();
            plain.read(from as u64, &mut expected).unwrap();
            encrypted.read(from as u64, &mut found).unwrap();
            assert!(found == expected, "round {round}");
        }
        let end = plain.length().unwrap();
        encrypted.resize(end + 4096).unwrap();
        let mut added = vec![1; 4096];
        encrypted.read(end, &mut added).unwrap();
        assert!(added.iter().all(|byte| *byte == 0));
        encrypted.read(end + 1, &mut added).unwrap_err();
    }

    #[test]
    fn a_file_opens_only_with_its_master_key_which_can_rotate() {
        let raw = file();
        let keys = keys(1);
        keys.create_file(Arc::clone(&raw))
            .unwrap()
            .write(0, b"sixteen bytes...")
            .unwrap();
        assert!(super::super::is_encrypted(&*raw).unwrap());
        let read = |keys: &MasterKeys| {
            let mut found = [0; 16];
            keys.open_file(Arc::clone(&raw))?.read(0, &mut found)?;
            Ok::<_, io::Error>(found)
        };
        assert_eq!(&read(&keys).unwrap(), b"sixteen bytes...");
        let other = self::keys(2);
        assert!(
            read(&other)
                .unwrap_err()
                .to_string()
                .contains("master key 1")
        );
        other.add(1, &[7; 32]);
        assert!(
            read(&other)
                .unwrap_err()
                .to_string()
                .contains("master key 1")
        );

        keys.add(2, &[2; 32]);
        keys.rewrap_file_key(&*raw).unwrap();
        keys.remove(1);
        assert_eq!(&read(&keys).unwrap(), b"sixteen bytes...");
        assert_eq!(&read(&other).unwrap(), b"sixteen bytes...");
        let former = self::keys(1);
        assert!(
            read(&former)
                .unwrap_err()
                .to_string()
                .contains("master key 2")
        );
    }

    /// The assumed maximum extent of local disk damage.
    const DAMAGED_BYTES: u64 = 32 << 10;

    #[test]
    fn one_key_slot_survives_local_damage() {
        let keys = keys(1);
        for start in (0..80 << 10).step_by(2048) {
            let raw = file();
            let content = 100 << 10;
            let encrypted = keys.create_file(Arc::clone(&raw)).unwrap();
            encrypted.write(content, b"sixteen bytes...").unwrap();
            assert!(keys.has_intact_key(&*raw).unwrap());
            raw.write(start, &vec![9; usize::try_from(DAMAGED_BYTES).unwrap()])
                .unwrap();
            assert!(super::super::is_encrypted(&*raw).unwrap());
            let mut found = [0; 16];
            let opened = keys.open_file(Arc::clone(&raw)).unwrap();
            opened.read(content, &mut found).unwrap();
            assert_eq!(&found, b"sixteen bytes...", "{start}");

            let other = self::keys(2);
            other.add(1, &[1; 32]);
            other.rewrap_file_key(&*raw).unwrap();
            assert!(other.has_intact_key(&*raw).unwrap());
            other.remove(1);
            other.open_file(raw).unwrap();
        }
    }

    /// Simulates a power loss after a number of writes, which destroys the sector being written.
    #[derive(Debug)]
    struct Failing(Arc<dyn Backing>, AtomicUsize);

    impl Backing for Failing {
        fn length(&self) -> io::Result<u64> {
            self.0.length()
        }

        fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
            self.0.read(offset, buffer)
        }

        fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
            if self.1.fetch_sub(1, Ordering::Relaxed) > 1 {
                return self.0.write(offset, bytes);
            }
            self.0.write(offset, &vec![9; bytes.len()])?;
            Err(io::Error::other("no power"))
        }

        fn resize(&self, length: u64) -> io::Result<()> {
            self.0.resize(length)
        }

        fn sync(&self) -> io::Result<()> {
            Ok(())
        }
    }

    /// This must hold even if one slot was already damaged.
    #[test]
    fn a_power_loss_during_rewrapping_leaves_one_key_slot() {
        for damaged in [None, Some(0), Some(60 << 10)] {
            for writes in [1, 2] {
                let keys = keys(1);
                let raw = file();
                keys.create_file(Arc::clone(&raw)).unwrap();
                if let Some(place) = damaged {
                    raw.write(place, &[9; 512]).unwrap();
                }
                keys.add(2, &[2; 32]);
                let failing = Failing(Arc::clone(&raw), AtomicUsize::new(writes));
                keys.rewrap_file_key(&failing).unwrap_err();
                keys.open_file(Arc::clone(&raw)).unwrap();
                keys.rewrap_file_key(&*raw).unwrap();
                assert!(keys.has_intact_key(&*raw).unwrap());
            }
        }
    }
}

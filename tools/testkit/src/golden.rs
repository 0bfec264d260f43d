//! Golden files: archives of folders that an earlier build wrote. They show that a format has not changed by accident.
//!
//! Each format keeps its own, which never change. "File formats" in `CONTRIBUTING.md` says how to
//! write those of a new format.
//!
//! An archive is a list of files: the length of the name, 2 bytes; the name; the length of the content, 8; then pieces
//! of the content that are not zeros, each with its offset, 8, and its length, 4; an offset of `ffffffffffffffff` ends
//! the pieces. Numbers are little-endian.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use bonsaidb_store::{DiskFolder, FORMAT};

/// The format of 0.6.0, which is the oldest that must open.
const FIRST_FORMAT: u32 = 9;

/// Returns the files of a folder on disk, by their relative paths.
pub fn contents(folder: &Path) -> BTreeMap<String, Vec<u8>> {
    crate::files::contents(&DiskFolder::new(folder))
}

/// Returns the path of an archive in the folder of a package.
pub fn archive_path(package: &str, name: &str, format: u32) -> PathBuf {
    Path::new(package).join(format!("tests/golden/{name}-{format}.golden"))
}

/// Reads an archive in each format since 0.6.0.
///
/// With `WRITE_GOLDEN` set, `make` supplies that of the current format if it is missing. The calling
/// test has `golden` in its name, and is the only one with that word that reads this archive.
pub fn archives(package: &str, name: &str, make: impl FnOnce() -> Vec<u8>) -> Vec<Vec<u8>> {
    let current = archive_path(package, name, FORMAT);
    if is_writing() && !current.exists() {
        fs::write(current, make()).unwrap();
    }
    let read = |format| {
        let path = archive_path(package, name, format);
        fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    };
    (FIRST_FORMAT..=FORMAT).map(read).collect()
}

/// Compares the lines that describe an interface with `tests/golden/NAME.txt` in the folder of a package.
///
/// With `WRITE_GOLDEN` set, it adds new lines to that file. It never changes or removes one.
pub fn assert_listing(package: &str, name: &str, current: BTreeSet<String>) {
    let path = Path::new(package).join(format!("tests/golden/{name}.txt"));
    let text = fs::read_to_string(&path).unwrap_or_default();
    let frozen: BTreeSet<_> = text.lines().map(str::to_owned).collect();
    let lost: Vec<_> = frozen.difference(&current).collect();
    let new: Vec<_> = current.difference(&frozen).collect();
    assert!(
        lost.is_empty(),
        "the frozen messages of `{name}` have changed from {lost:#?} to {new:#?}: see \"File \
         formats\" in CONTRIBUTING.md"
    );
    if !new.is_empty() {
        assert!(
            is_writing(),
            "`{name}` lacks {new:#?}: run this test with WRITE_GOLDEN=1"
        );
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, Vec::from_iter(current).join("\n") + "\n").unwrap();
    }
}

fn is_writing() -> bool {
    std::env::var_os("WRITE_GOLDEN").is_some()
}

const PIECE_BYTES: usize = 64;
const END: u64 = u64::MAX;

/// Returns the archive of a folder, without the reserve of disk space.
pub fn pack(folder: &Path) -> Vec<u8> {
    let mut packed = Vec::new();
    for (name, content) in contents(folder) {
        if name.ends_with("_log/reserve") {
            continue;
        }
        packed.extend_from_slice(&u16::try_from(name.len()).unwrap().to_le_bytes());
        packed.extend_from_slice(name.as_bytes());
        packed.extend_from_slice(&(content.len() as u64).to_le_bytes());
        let pieces: Vec<_> = content.chunks(PIECE_BYTES).enumerate().collect();
        let used = |(_, piece): &(usize, &[u8])| piece.iter().any(|byte| *byte != 0);
        for run in pieces.chunk_by(|a, b| used(a) == used(b)) {
            if !used(&run[0]) {
                continue;
            }
            let bytes: Vec<u8> = run
                .iter()
                .flat_map(|(_, piece)| piece.iter().copied())
                .collect();
            let offset = (run[0].0 * PIECE_BYTES) as u64;
            packed.extend_from_slice(&offset.to_le_bytes());
            packed.extend_from_slice(&u32::try_from(bytes.len()).unwrap().to_le_bytes());
            packed.extend_from_slice(&bytes);
        }
        packed.extend_from_slice(&END.to_le_bytes());
    }
    packed
}

/// Writes the files of an archive to a folder.
pub fn unpack(mut packed: &[u8], folder: &Path) {
    let mut take = |count: usize| {
        let (taken, rest) = packed.split_at_checked(count)?;
        packed = rest;
        Some(taken)
    };
    let long = |bytes: &[u8]| u64::from_le_bytes(bytes.try_into().unwrap());
    while let Some(length) = take(2) {
        let length = u16::from_le_bytes(length.try_into().unwrap());
        let name = str::from_utf8(take(length.into()).unwrap()).unwrap();
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let mut content = vec![0; usize::try_from(long(take(8).unwrap())).unwrap()];
        loop {
            let offset = long(take(8).unwrap());
            if offset == END {
                break;
            }
            let length = u32::from_le_bytes(take(4).unwrap().try_into().unwrap());
            let piece = take(length as usize).unwrap();
            let start = usize::try_from(offset).unwrap();
            content[start..start + piece.len()].copy_from_slice(piece);
        }
        fs::write(path, content).unwrap();
    }
}

/// Writes the files of a listing to a folder. Each line has a path, a tab, and the content in hexadecimal.
pub fn unpack_listing(listing: &str, folder: &Path) {
    for (path, digits) in listing.lines().filter_map(|line| line.split_once('\t')) {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let starts = (0..digits.len()).step_by(2);
        let bytes = starts.map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap());
        fs::write(path, bytes.collect::<Vec<_>>()).unwrap();
    }
}

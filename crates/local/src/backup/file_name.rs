//! The reversible escaping of backup object names, such as document ids and keys, into valid file names.
//!
//! 1. A valid file name encodes as itself.
//! 2. All other encodings begin with [`HEX_PREFIX`], which starts no document id.

use bonsaidb_core::document::Revision;
use bonsaidb_core::hex;

/// The prefix of a hex-encoded name.
const HEX_PREFIX: &str = "$$";
/// The prefix of the hash of an overlong name. A sidecar file holds the name itself.
const HASH_PREFIX: &str = "$$long-";
const SIDECAR_SUFFIX: &str = "-name";
/// The temporary name of a file that is being written.
pub(super) const TEMPORARY: &str = "$$new";

/// The name limit of most file systems.
const BYTES_MAX: usize = 255;

/// The file of an object.
#[derive(Debug, PartialEq, Eq)]
pub struct FileName {
    /// The file name.
    pub file: String,
    /// The sidecar file that holds an overlong object name.
    pub sidecar: Option<String>,
}

impl FileName {
    /// Returns the file of the object with this name.
    pub fn of(name: &str) -> Self {
        if is_file_name(name) {
            let (file, sidecar) = (name.to_owned(), None);
            return Self { file, sidecar };
        }
        if name.len() <= (BYTES_MAX - HEX_PREFIX.len()) / 2 {
            let (file, sidecar) = (HEX_PREFIX.to_owned() + &hex::encode(name.as_bytes()), None);
            return Self { file, sidecar };
        }
        let file = HASH_PREFIX.to_owned() + &hex::encode(&Revision::new(name.as_bytes()).sha256);
        let sidecar = Some(file.clone() + SIDECAR_SUFFIX);
        Self { file, sidecar }
    }

    /// Decodes a file name, or returns `None` for a foreign file. `read` loads a sidecar file.
    ///
    /// # Errors
    ///
    /// Those of `read`.
    pub fn object<E>(
        file: &str,
        read: impl FnOnce(&str) -> Result<Vec<u8>, E>,
    ) -> Result<Option<String>, E> {
        if !file.starts_with(HEX_PREFIX) {
            return Ok(Some(file.to_owned()));
        }
        let name = if !file.starts_with(HASH_PREFIX) {
            hex::decode(&file[HEX_PREFIX.len()..])
        } else if file.ends_with(SIDECAR_SUFFIX) {
            None
        } else {
            Some(read(&(file.to_owned() + SIDECAR_SUFFIX))?)
        };
        let name = name.and_then(|name| String::from_utf8(name).ok());
        // Only canonical encodings are ours.
        Ok(name.filter(|name| Self::of(name).file == file))
    }
}

fn is_file_name(name: &str) -> bool {
    (1..=BYTES_MAX).contains(&name.len())
        && name != "."
        && name != ".."
        && !name.starts_with(HEX_PREFIX)
        && !name.contains(['/', '\0'])
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;

    #[test]
    fn every_name_round_trips_through_a_distinct_file_name() {
        let long = "ä/".repeat(5_000);
        let names = [
            "7$2a", "hello", "$11", "3f$", "a b", ".hidden", "Ünï", // unescaped
            "", ".", "..", "a/b", "/", "\0", "$$", "$$612f62", "$$new", "$$long-", &long,
        ];
        for (place, name) in names.into_iter().enumerate() {
            let file = FileName::of(name);
            assert_eq!(file.file == name, place < 7, "{name}");
            assert!(is_file_name(&file.file) || file.file.starts_with(HEX_PREFIX));
            assert!(file.file.len() <= BYTES_MAX && !file.file.contains('/'));
            let read = |sidecar: &str| {
                assert_eq!(file.sidecar.as_deref(), Some(sidecar));
                Ok::<_, Infallible>(name.as_bytes().to_vec())
            };
            assert_eq!(
                FileName::object(&file.file, read).unwrap().as_deref(),
                Some(name)
            );
        }
        let none = |_: &str| Ok::<_, Infallible>(Vec::new());
        for foreign in [
            TEMPORARY,
            "$$long-12",
            "$$1",
            "$$61",
            "$$2F",
            "$$long-12-name",
        ] {
            assert_eq!(FileName::object(foreign, none).unwrap(), None, "{foreign}");
        }
    }
}

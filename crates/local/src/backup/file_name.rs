//! The reversible escaping of backup object names, such as document ids and keys, into portable file names.
//!
//! 1. A file name has only lower-case ASCII, without `~` or `:`, and is valid on every system. So no file system folds
//!    two of them into one, and none is a path, a device, a stream or an 8.3 alias.
//! 2. An object name of that form is its own file name. All others begin with [`HEX_PREFIX`].

use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::support::hex;
use bonsaidb_store::is_portable_name;

use super::compat_v05::SEPARATOR;

/// The prefix of a hex-encoded name.
pub(super) const HEX_PREFIX: &str = "$$";
/// The prefix of the hash of an overlong name. A sidecar file holds the name itself.
const HASH_PREFIX: &str = "$$long-";
/// The temporary name of a file that is being written.
pub(super) const TEMPORARY: &str = "$$new";
/// The name limit of most file systems.
const BYTES_MAX: usize = 255;

/// Returns the file name of an object.
pub(super) fn portable(name: &str) -> String {
    let is_safe = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9') || b" $+-.@_".contains(&byte);
    // File managers own names such as `.DS_Store` and `._NAME`.
    let is_hidden = name.starts_with(['.', ' ']) && !name.starts_with(SEPARATOR);
    escape(
        name,
        name.bytes().all(is_safe) && !is_hidden && is_portable_name(name),
    )
}

/// Returns the file name that 0.5 wrote: the name itself. One that it could not write stays escaped, so it is no path.
pub(super) fn v05(name: &str) -> String {
    escape(
        name,
        name != "." && name != ".." && !name.contains(['/', '\0']),
    )
}

fn escape(name: &str, is_valid: bool) -> String {
    if is_valid && (1..=BYTES_MAX).contains(&name.len()) && !name.starts_with(HEX_PREFIX) {
        name.to_owned()
    } else if name.len() <= (BYTES_MAX - HEX_PREFIX.len()) / 2 {
        HEX_PREFIX.to_owned() + &hex::encode(name.as_bytes())
    } else {
        HASH_PREFIX.to_owned() + &hex::encode(&Revision::new(name.as_bytes()).sha256)
    }
}

/// Returns the name of the sidecar file, if `file` is a hash.
pub(super) fn sidecar(file: &str) -> Option<String> {
    let hash = file.strip_prefix(HASH_PREFIX)?;
    (hash.len() == 64).then(|| format!("{file}-name"))
}

/// Decodes a portable file name or one of 0.5, given the content of its sidecar.
/// Returns `None` for a foreign file.
pub(super) fn decode(file: &str, sidecar: Option<Vec<u8>>) -> Option<String> {
    let Some(digits) = file.strip_prefix(HEX_PREFIX) else {
        return Some(file.to_owned());
    };
    let name = String::from_utf8(sidecar.or_else(|| hex::decode(digits))?).ok()?;
    (portable(&name) == file).then_some(name)
}

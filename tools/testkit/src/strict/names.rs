//! The strict file system's names: those that it refuses, and those that it takes for equal.
//!
//! It does not use the store's `is_portable_name`, so that it can find that function's mistakes.

use std::collections::BTreeMap;
use std::io;

use unicode_normalization::UnicodeNormalization;

/// The spelling with which each entry was created, by its folded path.
#[derive(Debug, Default)]
pub(super) struct Names(BTreeMap<String, String>);

impl Names {
    /// Returns the path in the spelling of its existing parts, or `InvalidFilename`.
    pub fn resolve(&self, path: &str) -> io::Result<String> {
        if path.is_empty() {
            return Ok(String::new());
        }
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        if is_forbidden(name) || path.starts_with('/') {
            let text = format!("{name:?} is a forbidden name (simulated)");
            return Err(io::Error::new(io::ErrorKind::InvalidFilename, text));
        }
        Ok(match self.0.get(&fold(path)) {
            Some(known) => known.clone(),
            None if folder.is_empty() => name.to_owned(),
            None => format!("{}/{name}", self.resolve(folder)?),
        })
    }

    pub fn contains(&self, path: &str) -> bool {
        self.0.contains_key(&fold(path))
    }

    /// Records a resolved path and its parents.
    pub fn insert(&mut self, path: &str) {
        self.0.insert(fold(path), path.to_owned());
        if let Some((folder, _)) = path.rsplit_once('/') {
            self.insert(folder);
        }
    }

    pub fn remove(&mut self, path: &str) {
        self.0.remove(&fold(path));
    }
}

/// Removes the differences that NTFS or APFS ignore: case and Unicode normalization.
fn fold(path: &str) -> String {
    if path.is_ascii() {
        return path.to_ascii_lowercase();
    }
    path.to_uppercase().to_lowercase().nfd().collect()
}

fn is_forbidden(name: &str) -> bool {
    let stem = name
        .split('.')
        .next()
        .unwrap_or_default()
        .trim_end()
        .to_uppercase();
    let port = stem.strip_suffix(|last| "0123456789¹²³".contains(last));
    !(1..=255).contains(&name.len())
        || name.ends_with(['.', ' '])
        || name.contains(|c| c < ' ' || "<>:\"\\|?*".contains(c))
        || ["CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"].contains(&&*stem)
        || matches!(port, Some("COM" | "LPT"))
}

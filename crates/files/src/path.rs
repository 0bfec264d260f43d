//! File paths: names separated by `/`. A folder is a path prefix that ends with `/`.

use bonsaidb_core::connection::Range;
use bonsaidb_core::key::IntoPrefixRange;

use crate::Error;

/// The path of a file: the folder that contains it, and its name there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FilePath {
    pub folder: String,
    pub name: String,
}

impl FilePath {
    /// Returns a full path, or else a name at the root. It may be [invalid](Self::check).
    pub fn new(path: &str) -> Self {
        let (folder, name) = match path.strip_prefix('/') {
            Some(_) => split(path.strip_suffix('/').unwrap_or(path)),
            None => ("/", path),
        };
        Self {
            folder: folder.to_owned(),
            name: name.to_owned(),
        }
    }

    /// Parses a path for a lookup.
    pub fn for_lookup(path: &str) -> Result<Self, Error> {
        match path.strip_suffix('/').unwrap_or(path) {
            "" if path.is_empty() => Err(Error::InvalidPath),
            path => Ok(Self::new(path)),
        }
    }

    /// Returns the destination of a move to `path`. If that is a folder, the file keeps its `name`.
    pub fn moved(path: &str, name: &str) -> Result<Self, Error> {
        if !path.starts_with('/') {
            return Err(Error::InvalidPath);
        }
        let (folder, new_name) = split(path);
        let name = if new_name.is_empty() { name } else { new_name };
        Ok(Self {
            folder: folder.to_owned(),
            name: name.to_owned(),
        })
    }

    /// Fails unless a file may have this path.
    pub fn check(&self) -> Result<(), Error> {
        check_name(&self.name)?;
        if self.folder.starts_with('/') {
            Ok(())
        } else {
            Err(Error::InvalidPath)
        }
    }
}

pub(crate) fn check_name(name: &str) -> Result<(), Error> {
    if name.is_empty() || name.contains('/') {
        Err(Error::InvalidName)
    } else {
        Ok(())
    }
}

/// Normalizes a folder path, whose final `/` is optional.
pub(crate) fn folder(path: &str) -> String {
    let mut folder = path.to_owned();
    if !folder.ends_with('/') {
        folder.push('/');
    }
    folder
}

/// Returns the keys of all files whose folder begins with `text`.
pub(crate) fn prefix_range(text: &str) -> Range<(String, String)> {
    let folders = text.to_prefix_range();
    let key = |folder: &str| Ok::<_, std::convert::Infallible>((folder.to_owned(), String::new()));
    let Ok(range) = folders.map_result(key);
    range
}

/// Splits a path into its folder and name.
fn split(path: &str) -> (&str, &str) {
    path.split_at(path.rfind('/').map_or(0, |slash| slash + 1))
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::connection::Bound;

    use super::*;

    fn path(folder: &str, name: &str) -> FilePath {
        FilePath {
            folder: folder.to_owned(),
            name: name.to_owned(),
        }
    }

    #[test]
    fn a_path_has_a_folder_and_a_name() {
        for (text, folder, name) in [
            ("a", "/", "a"),
            ("/a", "/", "a"),
            ("/a/", "/", "a"),
            ("/a/b.c", "/a/", "b.c"),
            ("/a//b", "/a//", "b"),
        ] {
            assert_eq!(FilePath::new(text), path(folder, name), "{text}");
            assert!(FilePath::new(text).check().is_ok(), "{text}");
        }
    }

    #[test]
    fn an_invalid_path_is_refused() {
        for text in ["", "/", "//", "a/", "a/b"] {
            let refused = FilePath::new(text).check();
            assert!(matches!(refused, Err(Error::InvalidName)), "{text}");
        }
        let relative = path("a/", "b").check();
        assert!(matches!(relative, Err(Error::InvalidPath)));
    }

    #[test]
    fn a_file_is_found_with_or_without_the_final_slash() {
        assert!(matches!(FilePath::for_lookup(""), Err(Error::InvalidPath)));
        for (text, folder, name) in [
            ("/a/b/", "/a/", "b"),
            ("/a/b", "/a/", "b"),
            ("a/", "/", "a"),
            ("a/b", "/", "a/b"),
            ("/", "/", ""),
        ] {
            assert_eq!(FilePath::for_lookup(text).unwrap(), path(folder, name));
        }
    }

    #[test]
    fn a_file_moves_into_a_folder_or_to_a_path() {
        assert_eq!(FilePath::moved("/b/", "a").unwrap(), path("/b/", "a"));
        assert_eq!(FilePath::moved("/b/c", "a").unwrap(), path("/b/", "c"));
        assert_eq!(FilePath::moved("/", "a").unwrap(), path("/", "a"));
        assert!(matches!(FilePath::moved("b", "a"), Err(Error::InvalidPath)));
    }

    #[test]
    fn folders_are_found_by_prefix() {
        let key = |folder: &str| (folder.to_owned(), String::new());
        assert_eq!(prefix_range("/so").start, Bound::Included(key("/so")));
        assert_eq!(prefix_range("/so").end, Bound::Excluded(key("/sp")));
    }
}

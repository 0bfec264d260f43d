//! The layout of backup objects as files, `SCHEMA/DATABASE/CONTAINER/OBJECT`, which folders and buckets share.
//!
//! Objects are written under [portable] paths. Those under [the paths of 0.5](v05) are listed and read too, until
//! a portable file supersedes them. Foreign files are left alone.

use std::collections::{BTreeSet, HashSet};

use super::file_name::{decode, portable, sidecar, v05};

/// A tree of files. Paths have `/` between their parts, and the empty path is the root.
///
/// A location implements the access to files, and gets the access to objects. Those are addressed by the unescaped
/// names of their folders, and their own.
#[doc(hidden)]
pub trait FileTree {
    type Error;

    /// Replaces a file atomically, and creates its folder if needed.
    fn write(&self, path: &str, bytes: &[u8]) -> Result<(), Self::Error>;
    fn read(&self, path: &str) -> Result<Vec<u8>, Self::Error>;
    /// Lists the files of a folder. A missing folder is empty.
    fn files(&self, folder: &str) -> Result<Vec<String>, Self::Error>;
    /// Lists the subfolders of a folder.
    fn folders(&self, folder: &str) -> Result<Vec<String>, Self::Error>;
    /// Removes files of a folder, durably.
    fn remove(&self, folder: &str, files: Vec<String>) -> Result<(), Self::Error>;
    /// Removes a folder and its parents, as far as they are empty.
    fn prune(&self, _folder: &str) {}

    /// Returns the path at which to write an object, after writing the sidecar files that it needs.
    fn prepare(&self, names: &[&str]) -> Result<String, Self::Error> {
        names.iter().try_fold(String::new(), |folder, name| {
            let file = portable(name);
            if let Some(sidecar) = sidecar(&file) {
                self.write(&join(&folder, &sidecar), name.as_bytes())?;
            }
            Ok(join(&folder, &file))
        })
    }

    fn load_object(&self, names: &[&str]) -> Result<Vec<u8>, Self::Error> {
        let current = path(names, portable);
        self.read(&current).or_else(|error| match path(names, v05) {
            former if former == current => Err(error),
            former => self.read(&former).map_err(|_| error),
        })
    }

    /// Returns the unescaped names of the subfolders.
    fn folder_names(&self, names: &[&str]) -> Result<Vec<String>, Self::Error> {
        list(self, names, Self::folders)
    }

    fn object_names(&self, container: &[&str]) -> Result<Vec<String>, Self::Error> {
        list(self, container, Self::files)
    }

    /// Removes the objects that are not kept, superseded files of 0.5, and files whose sidecar a crash has lost.
    fn retain_objects(
        &self,
        container: &[&str],
        is_kept: &dyn Fn(&str) -> bool,
    ) -> Result<(), Self::Error> {
        let mut current = None;
        for folder in spellings(self, container)? {
            let files = HashSet::<String>::from_iter(self.files(&folder)?);
            let is_v05_folder = current.is_some();
            let is_superseded = |file: &str, name: &str| {
                let successor = portable(name);
                (is_v05_folder || successor != file)
                    && current.as_ref().unwrap_or(&files).contains(&successor)
            };
            let mut obsolete = Vec::new();
            for file in &files {
                let present = sidecar(file).filter(|sidecar| files.contains(sidecar));
                let is_obsolete = match name_of(self, &folder, file, present.as_deref())? {
                    Some(name) => !is_kept(&name) || is_superseded(file, &name),
                    None => sidecar(file).is_some(),
                };
                if is_obsolete {
                    obsolete.push(file.clone());
                    obsolete.extend(present);
                }
            }
            if !obsolete.is_empty() {
                self.remove(&folder, obsolete)?;
            }
            if is_v05_folder {
                self.prune(&folder);
            }
            current = Some(files);
        }
        Ok(())
    }
}

pub(super) fn join(folder: &str, file: &str) -> String {
    match folder {
        "" => file.to_owned(),
        _ => format!("{folder}/{file}"),
    }
}

fn path(names: &[&str], spell: fn(&str) -> String) -> String {
    let files = names.iter().map(|name| spell(name));
    files.collect::<Vec<_>>().join("/")
}

/// Returns the portable path of a folder, and then its path in 0.5 if that differs and exists.
fn spellings<T: FileTree + ?Sized>(tree: &T, names: &[&str]) -> Result<Vec<String>, T::Error> {
    let (current, former) = (path(names, portable), path(names, v05));
    if current == former {
        return Ok(vec![current]);
    }
    // Only a listing tells `Notes` from `notes`, which belongs to another collection.
    for (depth, name) in names.iter().enumerate() {
        if !tree
            .folders(&path(&names[..depth], v05))?
            .contains(&v05(name))
        {
            return Ok(vec![current]);
        }
    }
    Ok(vec![current, former])
}

fn list<T: FileTree + ?Sized>(
    tree: &T,
    names: &[&str],
    entries: impl Fn(&T, &str) -> Result<Vec<String>, T::Error>,
) -> Result<Vec<String>, T::Error> {
    let mut found = BTreeSet::new();
    for folder in spellings(tree, names)? {
        for file in entries(tree, &folder)? {
            found.extend(name_of(tree, &folder, &file, sidecar(&file).as_deref())?);
        }
    }
    Ok(found.into_iter().collect())
}

fn name_of<T: FileTree + ?Sized>(
    tree: &T,
    folder: &str,
    file: &str,
    sidecar: Option<&str>,
) -> Result<Option<String>, T::Error> {
    let content = sidecar.map(|sidecar| tree.read(&join(folder, sidecar)));
    Ok(decode(file, content.transpose()?))
}

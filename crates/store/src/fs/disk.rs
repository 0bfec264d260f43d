//! The implementation of the storage engine's virtual file system on the operating system's real files.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Backing, EntryKind, Folder, OpenMode, retry_while_busy, walk};
use crate::platform;
use crate::process::Process;

/// A folder of the file system. It refuses paths that would leave it, or that name a device.
#[derive(Debug)]
pub struct DiskFolder {
    root: PathBuf,
    anchor: Option<Arc<Anchor>>,
}

/// An open file that proves the identity of its folder.
#[derive(Debug)]
struct Anchor {
    /// The absolute paths of the folder and the file.
    folder: PathBuf,
    path: PathBuf,
    identity: platform::FileIdentity,
}

impl Anchor {
    fn check(&self) -> io::Result<()> {
        if self.identity.has_left(&self.path) {
            let path = self.path.display();
            return Err(io::Error::other(format!(
                "{path} or its folder was removed, moved or replaced while in use"
            )));
        }
        Ok(())
    }
}

impl DiskFolder {
    /// Names the folder at `root`. Nothing is touched until it is used.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self {
            root: root.into(),
            anchor: None,
        }
    }

    /// Names the folder that is at `root` now, by a file in it. Once another file or none has that path, all operations and
    /// the syncs of open files fail. A change of the working directory has no effect.
    ///
    /// # Errors
    ///
    /// Those of opening the file.
    pub fn anchored(root: &Path, file: &str) -> io::Result<Self> {
        let folder = std::path::absolute(root)?;
        let path = folder.join(file);
        let identity = platform::FileIdentity::of(&path)?;
        Ok(Self {
            root: root.to_owned(),
            anchor: Some(Arc::new(Anchor {
                folder,
                path,
                identity,
            })),
        })
    }

    fn system_root(&self) -> io::Result<&Path> {
        match &self.anchor {
            Some(anchor) => anchor.check().map(|()| &*anchor.folder),
            None => Ok(&self.root),
        }
    }

    /// Returns the system's path of an entry.
    fn checked(&self, path: &str) -> io::Result<PathBuf> {
        for name in path.split('/') {
            if !name.is_empty() && !platform::is_entry_name(name) {
                let text = format!("{name:?} cannot be the name of a file");
                return Err(io::Error::new(ErrorKind::InvalidFilename, text));
            }
        }
        Ok(join(self.system_root()?, path))
    }

    fn find(&self, path: &str, follows_link: bool) -> io::Result<Option<EntryKind>> {
        let path = match self.checked(path) {
            Err(error) if error.kind() == ErrorKind::InvalidFilename => return Ok(None),
            path => path?,
        };
        match retry_while_busy(|| {
            if follows_link {
                path.metadata()
            } else {
                path.symlink_metadata()
            }
        }) {
            Ok(found) if found.is_file() => Ok(Some(EntryKind::File)),
            Ok(found) if found.is_dir() => Ok(Some(EntryKind::Folder)),
            Ok(_) => Ok(Some(EntryKind::Other)),
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    fn change(&self, path: &str, operation: &dyn Fn(&Path) -> io::Result<()>) -> io::Result<()> {
        let path = self.checked(path)?;
        retry_while_busy(|| operation(&path))
    }
}

impl Folder for DiskFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        let path = self.checked(path)?;
        let mut file = retry_while_busy(|| DiskFile::open(&path, mode))?;
        file.anchor.clone_from(&self.anchor);
        Ok(Arc::new(file))
    }

    fn kind(&self, path: &str) -> io::Result<Option<EntryKind>> {
        self.find(path, path.is_empty())
    }

    fn exists(&self, path: &str) -> io::Result<bool> {
        Ok(self.find(path, true)?.is_some())
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(self.checked(path)?) {
            Ok(entries) => entries,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let mut names = Vec::new();
        for entry in entries {
            // A name that this system cannot open is listed, so that a restore does not skip the file silently.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        self.change(path, &|path| create_folder(path, self.system_root()?))
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.change(path, &|path| fs::remove_file(path))
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        self.change(path, &|path| fs::remove_dir(path))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change(from, &|from| fs::rename(from, self.checked(to)?))
    }

    fn hard_link(&self, from: &str, to: &str) -> io::Result<()> {
        self.change(from, &|from| fs::hard_link(from, self.checked(to)?))
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        self.change(path, &platform::sync_folder)
    }

    fn sync_tree(&self, path: &str) -> io::Result<()> {
        if !platform::HAS_SYNCFS {
            walk(self, path, &mut |path, kind| match kind {
                EntryKind::File => match self.change(path, &platform::flush) {
                    // This process has not written it, or has removed it.
                    Err(error)
                        if matches!(
                            error.kind(),
                            ErrorKind::PermissionDenied | ErrorKind::NotFound
                        ) =>
                    {
                        Ok(())
                    }
                    flushed => flushed,
                },
                EntryKind::Folder => self.sync(path),
                EntryKind::Other => Ok(()),
            })?;
        }
        self.change(path, &platform::finish_flushes)
    }

    fn has_bulk_sync(&self) -> bool {
        platform::HAS_SYNCFS
    }

    fn free_bytes(&self) -> io::Result<Option<u64>> {
        let (total, free) = platform::total_and_free_bytes(self.system_root()?)?;
        // A file system without a size, such as a tmpfs without a limit, reports zero for both.
        Ok((total > 0).then_some(free))
    }

    fn locate(&self, path: &str) -> PathBuf {
        join(&self.root, path)
    }
}

fn join(root: &Path, path: &str) -> PathBuf {
    let mut joined = root.to_owned();
    if !path.is_empty() {
        joined.extend(path.split('/'));
    }
    joined
}

/// Creates a folder and its parents durably. From `root` on they are private, to protect plaintext from other users.
fn create_folder(path: &Path, root: &Path) -> io::Result<()> {
    if path.as_os_str().is_empty() || path.is_dir() {
        return match platform::sync_folder(folder_of(path)) {
            // This process cannot have created a name there.
            Err(error)
                if matches!(
                    error.kind(),
                    ErrorKind::PermissionDenied
                        | ErrorKind::ReadOnlyFilesystem
                        | ErrorKind::InvalidInput
                ) =>
            {
                Ok(())
            }
            synced => synced,
        };
    }
    if let Some(above) = path
        .parent()
        .filter(|above| !above.as_os_str().is_empty() && !above.is_dir())
    {
        create_folder(above, root)?;
    }
    let created = if path.starts_with(root) {
        platform::create_private_folder(path)
    } else {
        fs::create_dir(path)
    };
    match created {
        Err(error) if error.kind() != ErrorKind::AlreadyExists || !path.is_dir() => Err(error),
        _ => platform::sync_folder(folder_of(path)),
    }
}

fn folder_of(path: &Path) -> &Path {
    let above = path.parent().filter(|above| !above.as_os_str().is_empty());
    above.unwrap_or(Path::new("."))
}

#[derive(Debug)]
struct DiskFile {
    file: File,
    /// A second handle, where a sync of the first would block readers.
    reader: Option<File>,
    /// The process that has locked the file.
    locker: Option<Process>,
    anchor: Option<Arc<Anchor>>,
}

impl DiskFile {
    fn open(path: &Path, mode: OpenMode) -> io::Result<Self> {
        let mut options = File::options();
        options.read(true).write(mode.writes());
        let file = match mode {
            OpenMode::Read | OpenMode::Write => options.open(path),
            OpenMode::Create => options.create(true).truncate(true).open(path),
            OpenMode::CreatePrivate => match platform::create_private_file(path) {
                // The old file may have other permissions, or readers.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                    fs::remove_file(path)?;
                    platform::create_private_file(path)
                }
                created => created,
            },
            OpenMode::LockShared => platform::open_locked(path, &mut options, true),
            OpenMode::LockExclusive => platform::open_locked(path, options.create(true), false),
        }?;
        let has_reader =
            platform::SERIALIZES_HANDLES && matches!(mode, OpenMode::Write | OpenMode::Create);
        Ok(Self {
            file,
            reader: if has_reader {
                Some(File::open(path)?)
            } else {
                None
            },
            locker: mode.locks().then(Process::current),
            anchor: None,
        })
    }
}

impl Backing for DiskFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.reader.as_ref().unwrap_or(&self.file).metadata()?.len())
    }

    fn allocated_bytes(&self) -> io::Result<u64> {
        platform::allocated_bytes(&self.file)
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        platform::read_at(self.reader.as_ref().unwrap_or(&self.file), offset, buffer)
    }

    fn will_need(&self, bytes: std::ops::Range<u64>) {
        platform::will_need(&self.file, bytes);
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        platform::write_at(&self.file, offset, bytes)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        // Windows refuses to truncate a file that a scanner has mapped.
        retry_while_busy(|| self.file.set_len(length))
    }

    fn sync(&self) -> io::Result<()> {
        platform::sync_file(&self.file)?;
        self.anchor.as_deref().map_or(Ok(()), Anchor::check)
    }

    fn is_unlinked(&self) -> bool {
        platform::is_unlinked(&self.file)
    }
}

impl Drop for DiskFile {
    fn drop(&mut self) {
        // A child of `fork` shares the lock with its parent, and must not release it.
        if self
            .locker
            .as_ref()
            .is_some_and(|locker| !locker.is_forked())
        {
            platform::unlock(&self.file);
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn new_folders_are_private_to_their_owner() {
        let above = tempfile::tempdir().unwrap();
        let root = above.path().join("data").join("storage");
        DiskFolder::new(&root).create_folder("").unwrap();
        let mode = fs::metadata(&root).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
    }

    #[test]
    fn a_secret_does_not_inherit_the_permissions_of_a_stale_file() {
        let folder = tempfile::tempdir().unwrap();
        let (path, stale) = (folder.path().join("key"), folder.path().join("key.new"));
        fs::write(&stale, "left by a crash").unwrap();
        fs::set_permissions(&stale, fs::Permissions::from_mode(0o644)).unwrap();
        <dyn Folder>::replace_file(&DiskFolder::new(folder.path()), "key", b"secret").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"secret");
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}

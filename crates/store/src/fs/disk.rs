//! The implementation of the storage engine's virtual file system on the operating system's real files.

use std::fs::{self, File, OpenOptions};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Backing, Folder, OpenMode};

/// A folder of the file system.
#[derive(Debug)]
pub struct DiskFolder {
    root: PathBuf,
}

impl DiskFolder {
    /// Names the folder at `root`. Nothing is touched until it is used.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self { root: root.into() }
    }
}

/// Creates a folder that only its owner can access, to protect plaintext data from other users.
fn create_private(path: &Path) -> io::Result<()> {
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(path)
}

impl Folder for DiskFolder {
    fn open(&self, path: &str, mode: OpenMode) -> io::Result<Arc<dyn Backing>> {
        let writes = mode != OpenMode::Read;
        let creates = mode == OpenMode::Create;
        let file = OpenOptions::new()
            .read(true)
            .write(writes)
            .create(creates)
            .truncate(creates)
            .open(self.locate(path))?;
        #[cfg(not(unix))]
        let file = std::sync::Mutex::new(file);
        Ok(Arc::new(DiskFile(file)))
    }

    fn exists(&self, path: &str) -> io::Result<bool> {
        match self.locate(path).try_exists() {
            // A component of the path is a file.
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => Ok(false),
            found => found,
        }
    }

    fn list(&self, path: &str) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(self.locate(path)) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(error),
        };
        let mut names = Vec::new();
        for entry in entries {
            // A name that is not text cannot be one of ours.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        Ok(names)
    }

    fn create_folder(&self, path: &str) -> io::Result<()> {
        let located = self.locate(path);
        let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.is_dir();
        let missing = located.ancestors().take_while(is_missing);
        let missing = missing.map(Path::to_owned).collect::<Vec<_>>();
        if missing.is_empty() {
            return Ok(());
        }
        if let Some(above) = located.parent() {
            fs::create_dir_all(above)?;
        }
        create_private(&located)?;
        // A new name is durable once its parent folder is synced.
        missing.iter().try_for_each(|folder| sync_parent(folder))
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        fs::remove_file(self.locate(path))
    }

    fn remove_folder(&self, path: &str) -> io::Result<()> {
        fs::remove_dir(self.locate(path))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.locate(from), self.locate(to))
    }

    fn sync(&self, path: &str) -> io::Result<()> {
        sync_folder(&self.locate(path))
    }

    #[cfg(unix)]
    fn free_bytes(&self) -> io::Result<Option<u64>> {
        let found = rustix::fs::statvfs(&self.root)?;
        Ok(Some(found.f_bavail.saturating_mul(found.f_frsize)))
    }

    fn locate(&self, path: &str) -> PathBuf {
        if path.is_empty() {
            return self.root.clone();
        }
        let mut located = self.root.clone();
        located.extend(path.split('/'));
        located
    }
}

/// Replaces a file atomically and durably by one that only its owner can read. `write` fills a temporary file with the extension `new`.
///
/// # Errors
///
/// Those of `write`, and of the file system.
pub fn write_secret<E: From<io::Error>>(
    path: &Path,
    write: impl FnOnce(&mut File) -> Result<(), E>,
) -> Result<(), E> {
    let new = path.with_extension("new");
    // A stale one may have other permissions. If it stays, opening fails.
    let _ = fs::remove_file(&new);
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let mut file = options.open(&new)?;
    write(&mut file)?;
    file.sync_all()?;
    fs::rename(&new, path)?;
    Ok(sync_parent(path)?)
}

/// Creates a file in `folder` that only its owner can open, and unlinks it.
pub(crate) fn anonymous_file(folder: &Path) -> io::Result<Arc<dyn Backing>> {
    let path = folder.join(format!("bonsaidb-{:x}", RandomState::new().hash_one(())));
    let mut options = OpenOptions::new();
    options.read(true).write(true).create_new(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    let file = options.open(&path)?;
    fs::remove_file(path)?;
    #[cfg(not(unix))]
    let file = std::sync::Mutex::new(file);
    Ok(Arc::new(DiskFile(file)))
}

fn sync_parent(path: &Path) -> io::Result<()> {
    let above = path.parent().filter(|above| !above.as_os_str().is_empty());
    sync_folder(above.unwrap_or(Path::new(".")))
}

#[cfg(unix)]
fn sync_folder(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Other systems cannot open a folder, and order metadata updates themselves.
#[cfg(not(unix))]
fn sync_folder(_path: &Path) -> io::Result<()> {
    Ok(())
}

#[cfg(unix)]
#[derive(Debug)]
struct DiskFile(File);

#[cfg(unix)]
impl Backing for DiskFile {
    fn length(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn allocated_bytes(&self) -> io::Result<u64> {
        let blocks = std::os::unix::fs::MetadataExt::blocks(&self.0.metadata()?);
        Ok(blocks.saturating_mul(512))
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        std::os::unix::fs::FileExt::read_exact_at(&self.0, buffer, offset)
    }

    #[cfg(any(target_os = "linux", target_os = "android"))]
    fn will_need(&self, bytes: std::ops::Range<u64>) {
        let length = std::num::NonZero::new(bytes.end.saturating_sub(bytes.start).max(1));
        let _ = rustix::fs::fadvise(&self.0, bytes.start, length, rustix::fs::Advice::WillNeed);
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        std::os::unix::fs::FileExt::write_all_at(&self.0, bytes, offset)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn is_unlinked(&self) -> bool {
        let metadata = self.0.metadata();
        metadata.is_ok_and(|metadata| std::os::unix::fs::MetadataExt::nlink(&metadata) == 0)
    }
}

/// A file without positioned I/O: one thread at a time seeks.
#[cfg(not(unix))]
#[derive(Debug)]
struct DiskFile(std::sync::Mutex<File>);

#[cfg(not(unix))]
impl Backing for DiskFile {
    fn length(&self) -> io::Result<u64> {
        Ok(crate::sync::lock(&self.0).metadata()?.len())
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        use std::io::{Read, Seek, SeekFrom};
        let mut file = crate::sync::lock(&self.0);
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(buffer)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        use std::io::{Seek, SeekFrom, Write};
        let mut file = crate::sync::lock(&self.0);
        file.seek(SeekFrom::Start(offset))?;
        file.write_all(bytes)
    }

    fn resize(&self, length: u64) -> io::Result<()> {
        crate::sync::lock(&self.0).set_len(length)
    }

    fn sync(&self) -> io::Result<()> {
        crate::sync::lock(&self.0).sync_data()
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
        write_secret(&path, |file| io::Write::write_all(file, b"secret")).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"secret");
        let mode = fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}

//! The checks behind the readiness probe `/readyz`: the databases are open, the WAL is writable, and the disk has
//! space.

use std::fmt::Write;

use bonsaidb_local::statistics::{Health, Writing};

/// With less free disk space, the next transactions may fail.
const FREE_BYTES_MIN: u64 = 16 << 20;

/// The name of each check, with its problem or `None`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Checks(pub Vec<(&'static str, Option<&'static str>)>);

impl From<Result<Health, bonsaidb_local::Error>> for Checks {
    fn from(health: Result<Health, bonsaidb_local::Error>) -> Self {
        let [storage, log, disk] = match health {
            Err(_) => ["is closed", "is not known", "is not known"].map(Some),
            Ok(health) => {
                let is_full = match health.disk_free_bytes {
                    Some(free) => free < FREE_BYTES_MIN,
                    // Only a fallback: this state lasts until the next write, and an unready server gets none.
                    None => health.writing == Writing::DiskFull,
                };
                let has_failed = health.writing == Writing::Failed;
                let log =
                    has_failed.then_some("cannot be written until the server is started again");
                [None, log, is_full.then_some("is full")]
            }
        };
        Self(vec![("storage", storage), ("log", log), ("disk", disk)])
    }
}

impl Checks {
    /// Returns whether all checks passed.
    pub fn all_passed(&self) -> bool {
        self.0.iter().all(|(_, problem)| problem.is_none())
    }

    /// Returns one line per check.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for (name, problem) in &self.0 {
            let _ = writeln!(text, "{name}: {}", problem.unwrap_or("ok"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bonsaidb_core::connection::StorageConnection;
    use bonsaidb_local::Storage;
    use bonsaidb_local::config::{Builder, StorageConfiguration};
    use bonsaidb_testkit::disk::{Faults, FaultyFolder};

    use super::*;

    fn open(disk: &FaultyFolder, folder: &tempfile::TempDir) -> Storage {
        let configuration = StorageConfiguration::new(folder.path());
        Storage::open(configuration.on_folder(Arc::new(disk.clone()))).unwrap()
    }

    #[test]
    fn a_full_disk_is_reported_until_space_is_freed() {
        let (disk, folder) = (FaultyFolder::new(0), tempfile::tempdir().unwrap());
        let storage = open(&disk, &folder);
        assert!(Checks::from(storage.health()).all_passed());
        disk.set_faults(Faults {
            room_bytes: Some(1_000),
            ..Faults::default()
        });
        let checks = Checks::from(storage.health());
        assert!(!checks.all_passed());
        assert_eq!(checks.text(), "storage: ok\nlog: ok\ndisk: is full\n");
        disk.set_faults(Faults::default());
        assert!(Checks::from(storage.health()).all_passed());
    }

    #[test]
    fn a_failed_wal_is_reported() {
        let (disk, folder) = (FaultyFolder::new(0), tempfile::tempdir().unwrap());
        let storage = open(&disk, &folder);
        disk.set_faults(Faults {
            error_at: Some(("sync", 1)),
            ..Faults::default()
        });
        storage.create_user("ada").unwrap_err();
        let checks = Checks::from(storage.health());
        assert!(!checks.all_passed() && checks.text().contains("log: cannot be written"));
        assert!(checks.text().contains("storage: ok") && checks.text().contains("disk: ok"));
    }

    #[test]
    fn a_closed_storage_is_reported() {
        let (disk, folder) = (FaultyFolder::new(0), tempfile::tempdir().unwrap());
        let storage = open(&disk, &folder);
        storage.clone().close().unwrap();
        let checks = Checks::from(storage.health());
        assert!(!checks.all_passed());
        assert!(checks.text().starts_with("storage: is closed\n"));
    }
}

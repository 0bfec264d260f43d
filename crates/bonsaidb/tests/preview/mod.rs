//! Tests of the way over from a preview of 0.6: its folders are refused, and its incremental backups restore.
//! `README.md` in this folder says how they were made.

pub mod backups;
mod folders;
pub mod schema;

fn unpacked(archive: &[u8]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    bonsaidb_testkit::golden::unpack(archive, folder.path());
    folder
}

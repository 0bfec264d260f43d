//! The rules for database names, which are also folder names and permission resources.

use bonsaidb_core::connection::HasSession;
use bonsaidb_core::{Error, Result};

/// The file that lists the databases without a replica on this node. It lets a stopped node distinguish them from lost
/// files.
pub const ELSEWHERE_FILE: &str = "_elsewhere";

/// The file with the backups that a storage has made or was restored from.
pub(crate) const LINEAGE_FILE: &str = "backup-lineage";

/// The encoded pseudo-schema under which a location holds our backups, and so the name of their folder.
pub(crate) const REPOSITORY_SCHEMA: &str = "bonsaidb.backups";

/// The names of other files in a storage's folder.
const RESERVED_NAMES: [&str; 10] = [
    ELSEWHERE_FILE,
    "_cluster",
    "_lost",
    "cluster-node",
    "storage-id",
    "master-keys",
    "vault-keys",
    "pinned-certificate.der",
    "_log",
    "_control",
];

/// The permission resources that are not databases. Permissions on a database of such a name would also cover, for
/// example, all users.
const RESOURCES: [&str; 4] = ["user", "role", "authentication-token", "vault"];

/// Whether a name is valid: an ASCII letter, digit or `_`, followed by letters, digits, `.` or `-`. Reserved names are
/// refused in any case, because file systems may ignore it.
pub(crate) fn is_database_name(name: &str) -> bool {
    let is = |reserved: &&str| reserved.eq_ignore_ascii_case(name);
    if RESERVED_NAMES.iter().any(is) {
        return false;
    }
    let mut bytes = name.bytes();
    bytes
        .next()
        .is_some_and(|first| first.is_ascii_alphanumeric() || first == b'_')
        && bytes.all(|byte| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-')
}

/// Fails if a new database would take the name of a file that the storage may write later. A backup of 0.5 may have
/// such a database, which is restored under another name.
pub(crate) fn check_new_name(name: &str) -> Result<()> {
    let lower = name.to_ascii_lowercase();
    let file = lower.strip_suffix(".new").unwrap_or(&lower);
    if file == LINEAGE_FILE || RESERVED_NAMES.contains(&file) {
        return Err(Error::InvalidDatabaseName(name.to_owned()));
    }
    Ok(())
}

/// Fails unless `caller` may give a database this name.
pub(crate) fn check_database_name(caller: &impl HasSession, name: &str) -> Result<()> {
    if is_database_name(name) && !(caller.session().is_some() && RESOURCES.contains(&name)) {
        return Ok(());
    }
    Err(Error::InvalidDatabaseName(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::is_database_name;

    #[test]
    fn database_names_are_safe_folder_names() {
        for name in ["a", "0", "_a", "A-b.c", "_", "_admin", "a.."] {
            assert!(is_database_name(name), "{name}");
        }
        for name in super::RESERVED_NAMES {
            assert!(!is_database_name(name), "{name}");
            assert!(!is_database_name(&name.to_uppercase()), "{name}");
        }
        for name in ["", ".", "..", "-a", "a_b", "a/b", "a b", "ä", "a\0", ".a"] {
            assert!(!is_database_name(name), "{name:?}");
        }
    }
}

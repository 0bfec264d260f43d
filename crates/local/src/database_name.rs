//! The rules for database names, which are also folder names and permission resources.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSession;

/// A file with a line for each database that a node has no part in. So a stopped node tells those from databases whose files are lost.
pub const ELSEWHERE_FILE: &str = "_elsewhere";

/// What else is, or is going to be, in the folder of a storage.
const RESERVED_NAMES: [&str; 11] = [
    ELSEWHERE_FILE,
    "_cluster",
    "_lost",
    "cluster-node",
    "storage-id",
    "server-id",
    "master-keys",
    "vault-keys",
    "pinned-certificate.der",
    "_log",
    "_control",
];

/// What permissions call other things than databases. A session that may do everything to a database which it names
/// itself could do it to all users, for example.
const RESOURCES: [&str; 4] = ["user", "role", "authentication-token", "vault"];

/// The first character an ASCII letter, a digit or `_`; the others ASCII letters, digits, `.` or
/// `-`; and nothing else in the folder of the storage has the name, in upper or lower case: some
/// file systems do not tell them apart.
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

/// Fails unless `caller` may give a database this name.
pub(crate) fn check_database_name(caller: &impl HasSession, name: &str) -> Result<(), Error> {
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

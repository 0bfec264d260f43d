//! The names of databases, and of their folders. A name that Windows forbids or alters, such as `aux` or `inc.`, has the
//! folder `+NAME+` on every system.

use super::{Folder, WAL_FOLDER};
use crate::error::{Error, Result};
use crate::platform::is_portable_name;

/// The name limit of most file systems.
const NAME_BYTES_MAX: usize = 255;

/// Fails unless a database can have this name. Some file systems ignore case; the name stored in the file detects such
/// aliases.
pub(crate) fn check_name(name: &str) -> Result<()> {
    let is_plain = |c: char| !c.is_control() && !r#"/\:*?"<>|"#.contains(c);
    let is_name = (1..=NAME_BYTES_MAX).contains(&name.len())
        && !name.starts_with(['.', '+'])
        && !name.ends_with(' ')
        && name != WAL_FOLDER
        && name.chars().all(is_plain);
    if is_name {
        Ok(())
    } else {
        Err(Error::InvalidName(name.to_owned()))
    }
}

/// Returns the path of a database's folder, which need not exist.
pub fn database_folder(name: &str) -> String {
    if is_portable_name(name) || name.len() + 2 > NAME_BYTES_MAX {
        name.to_owned()
    } else {
        format!("+{name}+")
    }
}

impl dyn Folder {
    /// Returns the names of the databases that the entries of this folder may belong to.
    pub(crate) fn database_names(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in self.names("")? {
            let inner = entry
                .strip_prefix('+')
                .and_then(|rest| rest.strip_suffix('+'));
            let name = inner
                .filter(|name| !is_portable_name(name))
                .unwrap_or(&entry);
            if check_name(name).is_ok() {
                names.push(name.to_owned());
            }
        }
        Ok(names)
    }
}

//! The conventions of each operating system for the command line: the folder of settings, and backslashes.

use std::env;
use std::path::PathBuf;

/// Whether a backslash separates the parts of a path, and so cannot be an escape character.
pub(crate) const BACKSLASH_IS_SEPARATOR: bool = cfg!(windows);

/// Returns the folder for this user's settings. `XDG_CONFIG_HOME` overrides it on all systems.
pub(crate) fn settings_folder() -> Option<PathBuf> {
    let variable = |name: &str| {
        env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    variable("XDG_CONFIG_HOME").or_else(|| match env::consts::OS {
        "windows" => variable("APPDATA"),
        "macos" => Some(env::home_dir()?.join("Library/Application Support")),
        _ => Some(env::home_dir()?.join(".config")),
    })
}

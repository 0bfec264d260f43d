//! A doctest harness that compiles and runs the code blocks of the Markdown documentation.
//!
//! Rustdoc compiles all of them into one program, and runs each in a process of its own.

pub mod bugs;
pub mod club;
#[cfg(test)]
mod settings;

use std::net::TcpStream;
use std::thread;
use std::time::Duration;

use tempfile::TempDir;

/// Enters a new temporary folder, so that programs can use relative paths. Dropping the result removes it.
///
/// # Panics
///
/// If the folder cannot be created.
#[must_use]
pub fn new_folder() -> TempDir {
    let folder = tempfile::tempdir().expect("there is a place for temporary files");
    std::env::set_current_dir(folder.path()).expect("the folder was just made");
    folder
}

/// Waits until a server listens at an address.
pub fn wait_for(address: &str) {
    while TcpStream::connect(address).is_err() {
        thread::sleep(Duration::from_millis(5));
    }
}

macro_rules! chapters {
    ($($chapter:ident $file:literal)*) => {
        $(
            #[cfg(doctest)]
            #[doc = include_str!(concat!("../../../docs/guide/", $file))]
            struct $chapter;
        )*

        #[cfg(test)]
        const CHAPTERS: &[&str] = &[$($file),*];
    };
}

chapters! {
    Access "access.md"
    Backups "../operations/backups.md"
    Applications "applications.md"
    JavaScript "javascript.md"
    Sharing "sharing.md"
    Browser "browser.md"
    Clients "clients.md"
    Concepts "concepts.md"
    CustomApis "custom-apis.md"
    Desktop "desktop.md"
    CommandLineTools "command-line-tools.md"
    ImportAndExport "import-and-export.md"
    Expiry "expiry.md"
    Encryption "../operations/encryption.md"
    Files "files.md"
    Filters "filters.md"
    FromMongodb "from-mongodb.md"
    FromPublished "from-0.5.md"
    FromSqlite "from-sqlite.md"
    Http "http.md"
    Indexes "indexes.md"
    Keys "keys.md"
    KeyValue "key-value.md"
    LiveQueries "live-queries.md"
    Local "local.md"
    Messages "pubsub-and-changes.md"
    Migrations "migrations.md"
    Operations "../operations/running.md"
    EndUsers "end-users.md"
    Permissions "permissions.md"
    QueryPlans "query-plans.md"
    Queries "queries.md"
    Reduce "reduce.md"
    References "references.md"
    Reports "reports.md"
    Server "server.md"
    Settings "settings.md"
    Testing "testing.md"
    Transactions "transactions.md"
    Upsert "upsert.md"
    ViewUpdates "view-updates.md"
    Views "views.md"
}

macro_rules! derives {
    ($($derive:ident $file:literal)*) => {$(
        #[cfg(doctest)]
        #[doc = include_str!(concat!("../../../crates/macros/src/docs/", $file))]
        struct $derive;
    )*};
}

derives! {
    DeriveAction "action.md"
    DeriveActionable "actionable.md"
    DeriveApi "api.md"
    DeriveCollection "collection.md"
    DeriveFileConfig "file_config.md"
    DeriveKey "key.md"
    DeriveSchema "schema.md"
    DeriveView "view.md"
    DeriveViewSchema "view_schema.md"
}

// The programs of these pages have no hidden lines. `build.rs` makes the copies that run in a temporary folder.
#[cfg(doctest)]
#[doc = include_str!(concat!(env!("OUT_DIR"), "/readme.md"))]
struct Readme;

#[cfg(doctest)]
#[doc = include_str!(concat!(env!("OUT_DIR"), "/introduction.md"))]
struct Introduction;

#[cfg(doctest)]
#[doc = include_str!(concat!(env!("OUT_DIR"), "/first-steps.md"))]
struct FirstSteps;

#[cfg(doctest)]
#[doc = include_str!(concat!(env!("OUT_DIR"), "/search.md"))]
struct Search;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_chapter_is_tested() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/guide");
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "md") {
                let name = path.file_name().unwrap().to_str().unwrap();
                let is_tested =
                    matches!(name, "first-steps.md" | "search.md") || CHAPTERS.contains(&name);
                assert!(is_tested, "{name} is missing in `chapters!`");
            }
        }
    }
}

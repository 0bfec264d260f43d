//! Schema evolution: versioned documents, which are converted on read by a chain of `From` or `TryFrom` implementations.
//!
//! ```
//! # fn main() -> Result<(), bonsaidb_local::Error> {
//! # let folder = tempfile::tempdir()?;
//! # use bonsaidb_core::schema::{Collection, SerializedCollection};
//! # use bonsaidb_local::Database;
//! # use bonsaidb_local::config::{Builder, StorageConfiguration};
//! # use serde::{Deserialize, Serialize};
//! /// A document of the first version.
//! #[derive(Serialize, Deserialize)]
//! # #[derive(Collection)]
//! # #[collection(name = "notes")]
//! struct NoteV1 {
//!     text: String,
//! }
//!
//! #[derive(Debug, Serialize, Deserialize, Collection)]
//! #[collection(name = "notes", previous = [NoteV1])]
//! struct Note {
//!     lines: Vec<String>,
//! }
//!
//! impl From<NoteV1> for Note {
//!     fn from(note: NoteV1) -> Self {
//!         Self { lines: note.text.lines().map(str::to_owned).collect() }
//!     }
//! }
//!
//! # let db = Database::open::<NoteV1>(StorageConfiguration::new(folder.path()))?;
//! # NoteV1 { text: "one\ntwo".to_owned() }.push_into(&db)?;
//! # drop(db);
//! let db = Database::open::<Note>(StorageConfiguration::new(folder.path()))?;
//! let note = Note::get(&1, &db)?.expect("stored by the first program");
//! assert_eq!(note.contents.lines, ["one", "two"]);
//!
//! // Rewrite the stored documents, in small transactions. It may be interrupted and repeated.
//! let migrated = Note::migrate(&db).run()?;
//! assert_eq!(migrated.converted, 1);
//! # Ok(())
//! # }
//! ```
//!
//! A third version lists `previous = [NoteV1, NoteV2]`, and needs `From<NoteV2>`; the first conversion then makes a
//! `NoteV2`. Once no documents of the first version remain, `previous = [_, NoteV2]` omits its type. Views are rebuilt
//! from the converted documents when the version of a collection changes. The guide `docs/guide/migrations.md` in the
//! repository also renames fields and collections.
//!
//! A conversion that may fail is a `TryFrom`, whose error implements `Display`. A failure or a panic makes that one document
//! unreadable, and the error names it and the cause. A conversion runs at each read until `migrate` has stored its result. If it
//! uses the clock or chance, run `migrate` before anything else reads the collection.
//!
//! Contents start with a marker and the version. Contents without a marker have version 1, so adding the first previous
//! version changes no document. A document from a newer program is an error that names both versions.

pub use crate::catalog::versions::{VersionError, Versioned};

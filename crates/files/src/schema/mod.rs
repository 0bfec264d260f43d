//! The collections that files are stored in.

mod blocks;
mod entry;
pub(crate) mod upgrade;

use std::fmt::{self, Debug};
use std::marker::PhantomData;

use bonsaidb_core::Error;
use bonsaidb_core::schema::{Schema, SchemaName, Schematic};

pub(crate) use self::blocks::{Blocks, ByFile};
pub(crate) use self::entry::{ByPath, Entry};
use crate::{BonsaiFiles, FileConfig};

/// The collections of a [`FileConfig`] as a schema: of a database that has nothing but files, or to be included in another
/// one.
///
/// ```
/// use bonsaidb_core::schema::{Collection, Schema};
/// use bonsaidb_files::{BonsaiFiles, FilesSchema};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note {
///     text: String,
/// }
///
/// #[derive(Schema)]
/// #[schema(name = "diary", collections = [Note], include = [FilesSchema<BonsaiFiles>])]
/// struct Diary;
/// # Diary::schematic()?;
/// # Ok::<(), bonsaidb_core::Error>(())
/// ```
pub struct FilesSchema<Config: FileConfig = BonsaiFiles>(PhantomData<Config>);

impl<Config: FileConfig> Schema for FilesSchema<Config> {
    fn schema_name() -> SchemaName {
        SchemaName::from(Config::files_name())
    }

    fn define_collections(schema: &mut Schematic) -> Result<(), Error> {
        Config::register_collections(schema)
    }
}

impl<Config: FileConfig> Default for FilesSchema<Config> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<Config: FileConfig> Debug for FilesSchema<Config> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FilesSchema({})", Config::files_name())
    }
}

//! `BackupLocation`: the trait for backup destinations, such as a folder or an S3 bucket. It is an object store,
//! addressed by schema, database, container (such as a collection) and name.

mod dyn_location;
mod folder;

use std::path::PathBuf;

use bonsaidb_core::AnyError;
use bonsaidb_core::schema::{Qualified, SchemaName};

pub use self::dyn_location::DynLocation;
pub use self::folder::FolderLocation;
use crate::database_name::REPOSITORY_SCHEMA;
use crate::{Error, Result};

/// A destination for backups.
///
/// `std::path::Path` and `PathBuf` implement it as a folder. Implement it for any other store that can write, list and
/// read objects. A backup consists of few objects of a few megabytes at most, unless a document is larger. Their names
/// have up to 64 digits, lower-case letters and dashes. Only a backup of BonsaiDb 0.5 has an object for each document.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// use std::collections::BTreeMap;
/// use std::io;
/// use std::sync::Mutex;
///
/// use bonsaidb_core::connection::StorageConnection;
/// use bonsaidb_core::schema::{Collection, SchemaName, SerializedCollection};
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
/// use bonsaidb_local::{BackupLocation, Storage};
/// use serde::{Deserialize, Serialize};
///
/// /// Keeps backups in memory.
/// #[derive(Default)]
/// struct Memory(Mutex<BTreeMap<(SchemaName, [String; 3]), Vec<u8>>>);
///
/// impl BackupLocation for Memory {
///     type Error = io::Error;
///
///     fn store(
///         &self,
///         schema: &SchemaName,
///         database: &str,
///         container: &str,
///         name: &str,
///         object: &[u8],
///     ) -> Result<(), io::Error> {
///         let path = [database, container, name].map(str::to_owned);
///         self.0.lock().unwrap().insert((schema.clone(), path), object.to_vec());
///         Ok(())
///     }
///
///     fn list_schemas(&self) -> Result<Vec<SchemaName>, io::Error> {
///         let mut schemas = self.0.lock().unwrap().keys().map(|key| key.0.clone()).collect::<Vec<_>>();
///         schemas.dedup();
///         Ok(schemas)
///     }
///
///     fn list_databases(&self, schema: &SchemaName) -> Result<Vec<String>, io::Error> {
///         let objects = self.0.lock().unwrap();
///         let of_schema = objects.keys().filter(|key| key.0 == *schema);
///         let mut databases = of_schema.map(|key| key.1[0].clone()).collect::<Vec<_>>();
///         databases.dedup();
///         Ok(databases)
///     }
///
///     fn list_stored(
///         &self,
///         schema: &SchemaName,
///         database: &str,
///         container: &str,
///     ) -> Result<Vec<String>, io::Error> {
///         let objects = self.0.lock().unwrap();
///         let stored = objects.keys().filter(|key| {
///             key.0 == *schema && key.1[0] == database && key.1[1] == container
///         });
///         Ok(stored.map(|key| key.1[2].clone()).collect())
///     }
///
///     fn load(
///         &self,
///         schema: &SchemaName,
///         database: &str,
///         container: &str,
///         name: &str,
///     ) -> Result<Vec<u8>, io::Error> {
///         let path = [database, container, name].map(str::to_owned);
///         let objects = self.0.lock().unwrap();
///         objects.get(&(schema.clone(), path)).cloned().ok_or(io::ErrorKind::NotFound.into())
///     }
/// }
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note(String);
///
/// # let folder = tempfile::tempdir()?;
/// # let (path, other) = (folder.path().join("one"), folder.path().join("other"));
/// let backups = Memory::default();
/// let storage = Storage::open(StorageConfiguration::new(path).with_schema::<Note>()?)?;
/// let db = storage.create_database::<Note>("notes", false)?;
/// let note = Note("Water the tree".to_owned()).push_into(&db)?;
/// storage.backup(&backups)?;
///
/// let restored = Storage::open(StorageConfiguration::new(other).with_schema::<Note>()?)?;
/// restored.restore(&backups)?;
/// let db = restored.database::<Note>("notes")?;
/// assert_eq!(Note::get(&note.header.id, &db)?.expect("restored").contents.0, "Water the tree");
/// # Ok(())
/// # }
/// ```
pub trait BackupLocation: Send + Sync {
    /// The error of the underlying store.
    type Error: AnyError;

    /// Stores an object, replacing one of the same name.
    ///
    /// # Errors
    ///
    /// Any error fails the backup.
    fn store(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> Result<(), Self::Error>;

    /// Returns the schemas of all databases that have objects.
    ///
    /// # Errors
    ///
    /// Any error fails the restore.
    fn list_schemas(&self) -> Result<Vec<SchemaName>, Self::Error>;

    /// Returns the names of the databases with this schema.
    ///
    /// # Errors
    ///
    /// As for [`list_schemas`](Self::list_schemas).
    fn list_databases(&self, schema: &SchemaName) -> Result<Vec<String>, Self::Error>;

    /// Returns the names of the objects in a container, as they were given to [`store`](Self::store); none if there is
    /// no such container.
    ///
    /// # Errors
    ///
    /// As for [`list_schemas`](Self::list_schemas).
    fn list_stored(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
    ) -> Result<Vec<String>, Self::Error>;

    /// Returns an object. A restore calls this from several threads at once.
    ///
    /// # Errors
    ///
    /// A missing object is an error. A backup loads objects too, to compare them with its own.
    fn load(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
    ) -> Result<Vec<u8>, Self::Error>;

    /// Stores the commit record or the key of a backup. The write must be atomic. When it returns, this object and all earlier
    /// ones must be durable. The default calls [`store`](Self::store).
    ///
    /// # Errors
    ///
    /// As for [`store`](Self::store).
    fn store_durably(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> Result<(), Self::Error> {
        self.store(schema, database_name, container, name, object)
    }

    /// Removes the objects of a container for which `is_kept` returns false. The default does nothing, so earlier
    /// backups stay in the location, and each further one stores only the changes.
    ///
    /// # Errors
    ///
    /// As for [`store`](Self::store).
    fn retain(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        is_kept: &dyn Fn(&str) -> bool,
    ) -> Result<(), Self::Error> {
        let _ = (schema, database_name, container, is_kept);
        Ok(())
    }

    /// Lists the containers of a database. With them, the restore of a backup of 0.5 notices collections that the schema
    /// lacks. The default lists none.
    ///
    /// # Errors
    ///
    /// As for [`store`](Self::store).
    fn list_containers(
        &self,
        schema: &SchemaName,
        database_name: &str,
    ) -> Result<Vec<String>, Self::Error> {
        let _ = (schema, database_name);
        Ok(Vec::new())
    }

    /// Returns a unique name of this location, such as its path. A storage serializes backups to locations with the
    /// same identity. The default is empty.
    fn identity(&self) -> String {
        String::new()
    }

    /// Returns the path, if the location is just a folder.
    #[doc(hidden)]
    fn folder(&self) -> Option<PathBuf> {
        None
    }
}

/// Any [`BackupLocation`].
pub trait AnyBackupLocation: Send + Sync {
    /// Returns the type-erased location.
    fn erased(&self) -> Box<dyn ObjectStore + '_>;
}

impl<L: BackupLocation + ?Sized> AnyBackupLocation for L {
    fn erased(&self) -> Box<dyn ObjectStore + '_> {
        Box::new(Erased(self))
    }
}

/// A type-erased location, whose errors name the failed operation.
pub trait ObjectStore: Send + Sync {
    fn store(&self, at: Container<'_>, name: &str, object: &[u8]) -> Result<()>;
    fn store_durably(&self, at: Container<'_>, name: &str, object: &[u8]) -> Result<()>;
    fn retain(&self, at: Container<'_>, is_kept: &dyn Fn(&str) -> bool) -> Result<()>;
    fn schemas(&self) -> Result<Vec<SchemaName>>;
    fn databases(&self, schema: &SchemaName) -> Result<Vec<String>>;
    fn containers(&self, schema: &SchemaName, database: &str) -> Result<Vec<String>>;
    fn stored(&self, at: Container<'_>) -> Result<Vec<String>>;
    fn load(&self, at: Container<'_>, name: &str) -> Result<Vec<u8>>;
    fn identity(&self) -> String;
    fn folder(&self) -> Option<PathBuf>;

    /// Returns true if the container has the object `name`.
    fn contains(&self, at: Container<'_>, name: &str) -> Result<bool> {
        Ok(self.stored(at)?.iter().any(|stored| stored == name))
    }
}

/// A container of a database.
#[derive(Clone, Copy, Debug)]
pub struct Container<'a> {
    pub schema: &'a SchemaName,
    pub database: &'a str,
    pub name: &'a str,
}

impl Container<'_> {
    /// Returns an error that names an object of this container.
    pub fn error(self, name: &str, source: impl AnyError) -> Error {
        let (container, database) = (self.name, self.database);
        let object = if self.schema.encoded() == REPOSITORY_SCHEMA {
            format!("object `{name}` in `{database}/{container}`")
        } else {
            format!("object `{name}` in `{container}` of database `{database}`")
        };
        failed(&object, source)
    }
}

struct Erased<'a, L: ?Sized>(&'a L);

impl<L: BackupLocation + ?Sized> ObjectStore for Erased<'_, L> {
    fn store(&self, at: Container<'_>, name: &str, object: &[u8]) -> Result<()> {
        let stored = self.0.store(at.schema, at.database, at.name, name, object);
        stored.map_err(|error| at.error(name, error))
    }

    fn store_durably(&self, at: Container<'_>, name: &str, object: &[u8]) -> Result<()> {
        let stored = self
            .0
            .store_durably(at.schema, at.database, at.name, name, object);
        stored.map_err(|error| at.error(name, error))
    }

    fn retain(&self, at: Container<'_>, is_kept: &dyn Fn(&str) -> bool) -> Result<()> {
        let removed = self.0.retain(at.schema, at.database, at.name, is_kept);
        removed.map_err(|error| failed("removing the objects of an earlier backup", error))
    }

    fn schemas(&self) -> Result<Vec<SchemaName>> {
        let listed = self.0.list_schemas();
        listed.map_err(|error| failed("the backup cannot be read", error))
    }

    fn databases(&self, schema: &SchemaName) -> Result<Vec<String>> {
        let listed = self.0.list_databases(schema);
        listed.map_err(|error| failed(&format!("databases with the schema `{schema}`"), error))
    }

    fn containers(&self, schema: &SchemaName, database: &str) -> Result<Vec<String>> {
        let listed = self.0.list_containers(schema, database);
        listed.map_err(|error| failed(&format!("listing `{database}`"), error))
    }

    fn stored(&self, at: Container<'_>) -> Result<Vec<String>> {
        let listed = self.0.list_stored(at.schema, at.database, at.name);
        let operation = || format!("listing `{}/{}`", at.database, at.name);
        listed.map_err(|error| failed(&operation(), error))
    }

    fn load(&self, at: Container<'_>, name: &str) -> Result<Vec<u8>> {
        let loaded = self.0.load(at.schema, at.database, at.name, name);
        loaded.map_err(|error| at.error(name, error))
    }

    fn identity(&self) -> String {
        self.0.identity()
    }

    fn folder(&self) -> Option<PathBuf> {
        self.0.folder()
    }
}

/// An error of a location, with the operation that failed.
#[derive(Debug, thiserror::Error)]
#[error("{operation}: {}", bonsaidb_engine::with_sources(&**cause))]
struct LocationError {
    operation: String,
    cause: Box<dyn std::error::Error + Send + Sync>,
}

/// Returns the reason for which an operation on a location has failed, if it has the type `E`.
pub fn location_cause<E: AnyError>(error: &Error) -> Option<&E> {
    let Error::Backup(error) = error else {
        return None;
    };
    let error: &dyn std::error::Error = &**error;
    error.downcast_ref::<LocationError>()?.cause.downcast_ref()
}

fn failed(operation: &str, source: impl AnyError) -> Error {
    Error::Backup(Box::new(LocationError {
        operation: operation.to_owned(),
        cause: Box::new(source),
    }))
}

//! The backup destination for S3 buckets. Objects are named like the files of a backup in a folder:
//! `PATH/SCHEMA/DATABASE/CONTAINER/OBJECT`.

use std::sync::OnceLock;

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_local::BackupLocation;
use bytes::Bytes;
use object_store::path::PathPart;
use percent_encoding::percent_decode_str;

use crate::aws_sdk_s3::config::Region;
use crate::bucket::Bucket;
use crate::settings::{Credentials, object_key, settings};
use crate::{Error, Result};

/// A backup location in a bucket on S3 or a compatible service.
///
/// ```no_run
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// use bonsaidb_keystorage_s3::S3BackupLocation;
/// use bonsaidb_local::Storage;
/// use bonsaidb_local::config::{Builder, StorageConfiguration};
///
/// let storage = Storage::open(StorageConfiguration::new("storage.bonsaidb"))?;
/// let backups = S3BackupLocation::new("backups").path("2026-12-22");
/// storage.backup(&backups)?;
/// # Ok(())
/// # }
/// ```
///
/// Objects are named as the files of a backup in a folder. Credentials are found as for
/// [`S3VaultKeyStorage`](crate::S3VaultKeyStorage). `IncrementalBackups` encrypts those of an encrypted storage.
/// `Storage::backup` does not: enable the bucket's server-side encryption.
#[derive(Debug, Default)]
#[must_use]
pub struct S3BackupLocation {
    bucket: String,
    credentials: Option<Credentials>,
    endpoint: Option<String>,
    region: Option<Region>,
    path: String,
    connection: OnceLock<Bucket>,
}

impl S3BackupLocation {
    settings!();

    /// Sets the bucket's region.
    pub fn region(mut self, region: Region) -> Self {
        self.region = Some(region);
        self
    }

    fn connection(&self) -> Result<&Bucket> {
        if let Some(connection) = self.connection.get() {
            return Ok(connection);
        }
        let connection = self.connect()?;
        Ok(self.connection.get_or_init(|| connection))
    }

    /// Returns the percent-encoded key of an object, or the prefix of a container.
    fn key(&self, names: &[&str]) -> String {
        let parts = names.iter().map(|name| encoded(name));
        object_key(&self.path, &parts.collect::<Vec<_>>().join("/"))
    }

    fn folders(&self, names: &[&str]) -> Result<Vec<String>> {
        Ok(decoded(&self.connection()?.folders(&self.key(names))?))
    }
}

impl BackupLocation for S3BackupLocation {
    type Error = Error;

    /// Starts the upload, with back-pressure. A later call reports any failure, `store_durably` at the latest.
    fn store(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> Result<()> {
        let key = self.key(&[&schema.encoded(), database_name, container, name]);
        self.connection()?
            .start_upload(&key, Bytes::copy_from_slice(object))
    }

    fn store_durably(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> Result<()> {
        let bucket = self.connection()?;
        bucket.flush_uploads()?;
        self.store(schema, database_name, container, name, object)?;
        bucket.flush_uploads()
    }

    fn identity(&self) -> String {
        let endpoint = self.endpoint.as_deref().unwrap_or_default();
        format!("{endpoint}/{}/{}", self.bucket, self.path)
    }

    fn list_schemas(&self) -> Result<Vec<SchemaName>> {
        let names = self.folders(&[])?;
        if names.is_empty() {
            // A missing backup must not look like an empty one.
            return Err(self.connection()?.missing(&self.path));
        }
        let schemas = names.iter().filter_map(|name| name.parse().ok());
        Ok(schemas.collect())
    }

    fn list_databases(&self, schema: &SchemaName) -> Result<Vec<String>> {
        self.folders(&[&schema.encoded()])
    }

    fn list_containers(&self, schema: &SchemaName, database_name: &str) -> Result<Vec<String>> {
        self.folders(&[&schema.encoded(), database_name])
    }

    fn list_stored(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
    ) -> Result<Vec<String>> {
        let bucket = self.connection()?;
        bucket.flush_uploads()?;
        let prefix = self.key(&[&schema.encoded(), database_name, container]);
        Ok(decoded(&bucket.files(&prefix)?))
    }

    fn load(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
    ) -> Result<Vec<u8>> {
        let bucket = self.connection()?;
        bucket.wait_for_uploads()?;
        bucket.load(&self.key(&[&schema.encoded(), database_name, container, name]))
    }

    fn retain(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        is_kept: &dyn Fn(&str) -> bool,
    ) -> Result<()> {
        let stored = self.list_stored(schema, database_name, container)?;
        let obsolete = stored.iter().filter(|name| !is_kept(name));
        let obsolete = obsolete.map(|name| encoded(name)).collect::<Vec<_>>();
        if obsolete.is_empty() {
            return Ok(());
        }
        let prefix = self.key(&[&schema.encoded(), database_name, container]);
        self.connection()?.remove(&prefix, obsolete)
    }
}

/// Encodes a name as one segment of a key.
fn encoded(name: &str) -> String {
    PathPart::from(name).as_ref().to_owned()
}

/// Decodes segments of object keys, and skips foreign ones.
fn decoded(parts: &[String]) -> Vec<String> {
    let names = parts
        .iter()
        .filter_map(|part| percent_decode_str(part).decode_utf8().ok());
    names.map(String::from).collect()
}

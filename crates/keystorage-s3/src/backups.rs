//! The backup destination for S3 buckets. Objects are named like the files of a backup in a folder:
//! `PATH/SCHEMA/DATABASE/CONTAINER/OBJECT`.

use std::sync::OnceLock;

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_local::{BackupLocation, FileTree};
use bytes::Bytes;
use object_store::path::Path;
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
/// [`S3VaultKeyStorage`](crate::S3VaultKeyStorage). An incremental backup of an encrypted storage is encrypted. A full
/// backup by `Storage::backup` is not: enable the bucket's server-side encryption.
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

    /// Returns the percent-encoded object key of a file or folder.
    fn key(&self, path: &str) -> String {
        object_key(&self.path, &encoded(path))
    }
}

impl FileTree for S3BackupLocation {
    type Error = Error;

    fn write(&self, path: &str, bytes: &[u8]) -> Result<()> {
        self.connection()?
            .start_upload(&self.key(path), Bytes::copy_from_slice(bytes))
    }

    fn read(&self, path: &str) -> Result<Vec<u8>> {
        let bucket = self.connection()?;
        bucket.wait_for_uploads()?;
        bucket.load(&self.key(path))
    }

    fn files(&self, folder: &str) -> Result<Vec<String>> {
        let bucket = self.connection()?;
        bucket.flush_uploads()?;
        Ok(decoded(&bucket.files(&self.key(folder))?))
    }

    fn folders(&self, folder: &str) -> Result<Vec<String>> {
        Ok(decoded(&self.connection()?.folders(&self.key(folder))?))
    }

    fn remove(&self, folder: &str, files: Vec<String>) -> Result<()> {
        let files = files.iter().map(|file| encoded(file)).collect();
        self.connection()?.remove(&self.key(folder), files)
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
        let path = self.prepare(&[&schema.encoded(), database_name, container, name])?;
        self.write(&path, object)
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
        let names = self.folder_names(&[])?;
        if names.is_empty() {
            // A missing backup must not look like an empty one.
            return Err(self.connection()?.missing(&self.path));
        }
        let schemas = names.iter().filter_map(|name| name.parse().ok());
        Ok(schemas.collect())
    }

    fn list_databases(&self, schema: &SchemaName) -> Result<Vec<String>> {
        self.folder_names(&[&schema.encoded()])
    }

    fn list_containers(&self, schema: &SchemaName, database_name: &str) -> Result<Vec<String>> {
        self.folder_names(&[&schema.encoded(), database_name])
    }

    fn list_stored(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
    ) -> Result<Vec<String>> {
        self.object_names(&[&schema.encoded(), database_name, container])
    }

    fn load(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        name: &str,
    ) -> Result<Vec<u8>> {
        self.load_object(&[&schema.encoded(), database_name, container, name])
    }

    fn retain(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        is_kept: &dyn Fn(&str) -> bool,
    ) -> Result<()> {
        self.retain_objects(&[&schema.encoded(), database_name, container], is_kept)
    }
}

fn encoded(path: &str) -> String {
    Path::from(path).into()
}

/// Decodes segments of object keys, and skips foreign ones.
fn decoded(parts: &[String]) -> Vec<String> {
    let names = parts
        .iter()
        .filter_map(|part| percent_decode_str(part).decode_utf8().ok());
    names.map(String::from).collect()
}

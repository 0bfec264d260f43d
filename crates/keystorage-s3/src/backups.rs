//! The backup destination for S3 buckets. Objects are named like the files of a backup in a folder:
//! `PATH/SCHEMA/DATABASE/CONTAINER/OBJECT`.

use std::sync::OnceLock;

use bonsaidb_core::schema::{Qualified, SchemaName};
use bonsaidb_local::{BackupLocation, FileName};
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
    fn object(&self, names: &[&str]) -> String {
        let files = names.iter().map(|name| FileName::of(name).file);
        object_key(&self.path, files.collect::<Path>().as_ref())
    }

    fn folders(&self, names: &[&str]) -> Result<Vec<String>> {
        let folders = self.connection()?.folders(&self.object(names))?;
        let mut found = Vec::new();
        for folder in folders.iter().filter_map(|folder| decoded(folder)) {
            // The names of folders are never long.
            found.extend(FileName::object(&folder, |_| Ok::<_, Error>(Vec::new()))?);
        }
        Ok(found)
    }

    /// Returns the names of the objects in a container, each with that of its file.
    fn files(&self, container: &[&str]) -> Result<Vec<(String, String)>> {
        let bucket = self.connection()?;
        bucket.flush_uploads()?;
        let folder = self.object(container);
        let mut found = Vec::new();
        for file in bucket.files(&folder)? {
            let Some(name) = decoded(&file) else { continue };
            let read = |sidecar: &str| bucket.load(&format!("{folder}/{sidecar}"));
            if let Some(name) = FileName::object(&name, read)? {
                found.push((name, file));
            }
        }
        Ok(found)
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
        let bucket = self.connection()?;
        let folder = [&schema.encoded(), database_name, container];
        if let Some(sidecar) = FileName::of(name).sidecar {
            let sidecar = format!("{}/{sidecar}", self.object(&folder));
            bucket.start_upload(&sidecar, Bytes::copy_from_slice(name.as_bytes()))?;
        }
        let [schema, database, container] = folder;
        let path = self.object(&[schema, database, container, name]);
        bucket.start_upload(&path, Bytes::copy_from_slice(object))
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

    fn list_stored(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
    ) -> Result<Vec<String>> {
        let files = self.files(&[&schema.encoded(), database_name, container])?;
        Ok(files.into_iter().map(|(name, _)| name).collect())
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
        bucket.load(&self.object(&[&schema.encoded(), database_name, container, name]))
    }

    fn retain(
        &self,
        schema: &SchemaName,
        database_name: &str,
        container: &str,
        is_kept: &dyn Fn(&str) -> bool,
    ) -> Result<()> {
        let container = [&schema.encoded(), database_name, container];
        let folder = self.object(&container);
        let mut obsolete = Vec::new();
        for (name, file) in self.files(&container)? {
            if !is_kept(&name) {
                obsolete.push(file);
                obsolete.extend(FileName::of(&name).sidecar);
            }
        }
        self.connection()?.remove(&folder, obsolete)
    }
}

/// Decodes one segment of an object name. Returns `None` for a foreign object.
fn decoded(part: &str) -> Option<String> {
    let name = percent_decode_str(part).decode_utf8().ok()?;
    Some(name.into_owned())
}

//! S3 storage of vault keys, which encrypt the master keys of encryption at rest. Each is one object.

use std::fmt::Display;

use bonsaidb_local::StorageId;
use bonsaidb_local::vault::{KeyPair, VaultKeyStorage};
use bytes::Bytes;
use tokio::runtime::Handle;

use crate::aws_sdk_s3::config::Region;
use crate::settings::{Credentials, object_key, settings};

/// The size limit for reading a key object, far above any valid one.
const KEY_BYTES_MAX: u64 = 1 << 16;

/// Vault key storage in a bucket on S3 or a compatible service.
///
/// A storage's key is the object `PATH/ID`, named by the [storage id](bonsaidb_local::Storage::unique_id). Anyone who
/// can read it can decrypt the storage, so restrict access. Enable versioning, because a lost key is unrecoverable. An
/// `http://` endpoint receives the key unencrypted.
///
/// Credentials and the region come from variables such as `AWS_ACCESS_KEY_ID`, the files of `aws configure`, or
/// instance metadata. The network is needed only to open a storage and to rotate its vault key. Failed requests are
/// retried three times.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct S3VaultKeyStorage {
    bucket: String,
    credentials: Option<Credentials>,
    /// The address of a service other than that of AWS.
    pub endpoint: Option<String>,
    /// The region of the bucket.
    pub region: Option<Region>,
    /// The prefix of all object keys.
    pub path: String,
}

impl S3VaultKeyStorage {
    settings!();

    /// Like [`new`](Self::new), for compatibility with 0.5. The runtime is unused, because requests have their own
    /// thread.
    pub fn new_with_runtime(bucket: impl Display, _runtime: Handle) -> Self {
        Self::new(bucket)
    }
}

impl VaultKeyStorage for S3VaultKeyStorage {
    type Error = anyhow::Error;

    fn set_vault_key_for(&self, storage: StorageId, key: KeyPair) -> Result<(), anyhow::Error> {
        // Zeroized afterwards, except for copies in network buffers.
        let content = Bytes::from_owner(key.to_bytes()?);
        let object = object_key(&self.path, &storage.to_string());
        Ok(self.connect()?.write(&object, content)?)
    }

    fn vault_key_for(&self, storage: StorageId) -> Result<Option<KeyPair>, anyhow::Error> {
        let bucket = self.connect()?;
        let object = object_key(&self.path, &storage.to_string());
        let Some(content) = bucket.read(&object, KEY_BYTES_MAX)? else {
            return Ok(None);
        };
        let pair = KeyPair::from_bytes(&content);
        Ok(Some(pair.map_err(|error| bucket.damaged(&object, error))?))
    }
}

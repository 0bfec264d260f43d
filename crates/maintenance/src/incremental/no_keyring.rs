//! The stub that replaces backup encryption in builds without the feature `encryption`.

use bonsaidb_local::Storage;
use bonsaidb_local::internal::{self, ObjectStore};

use super::archive::{Damage, ObjectId};
use crate::Result;

#[derive(Default)]
pub(super) struct Keyring;

#[allow(clippy::unused_self, clippy::unnecessary_wraps)] // mirrors the real keyring
impl Keyring {
    pub fn open(_: &dyn ObjectStore, _: &Storage) -> Result<Self> {
        Ok(Self)
    }

    /// Refuses to write plaintext if only `bonsaidb-local` has the feature.
    pub fn prepare(
        &mut self,
        _: &dyn ObjectStore,
        storage: &Storage,
        is_plain: bool,
        _: u32,
    ) -> Result<()> {
        if !is_plain && internal::encrypts_backups(storage)? {
            let text = "backups of an encrypted storage need the feature `encryption` of \
                        `bonsaidb-maintenance`";
            return Err(bonsaidb_core::Error::unsupported(text).into());
        }
        Ok(())
    }

    pub fn is_active(&self) -> bool {
        false
    }

    pub fn number(&self) -> Option<u32> {
        None
    }

    pub fn object_id(&self, content: &[u8]) -> ObjectId {
        ObjectId::of(content)
    }

    pub fn encrypt(&self, _: &[u8], _: &mut Vec<u8>, _: usize) {}

    pub fn decrypt(&self, _: &[u8], _: &[u8]) -> Result<Vec<u8>, Damage> {
        Err(Damage::NoKey)
    }
}

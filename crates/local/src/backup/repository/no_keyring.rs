//! The stub that replaces backup encryption in builds without the feature `encryption`.

use super::archive::{Damage, ObjectId};
use crate::backup::location::ObjectStore;
use crate::{Result, Storage};

#[derive(Default)]
pub(super) struct Keyring;

#[allow(clippy::unused_self, clippy::unnecessary_wraps)] // mirrors the real keyring
impl Keyring {
    pub fn open(_: &dyn ObjectStore, _: &Storage) -> Result<Self> {
        Ok(Self)
    }

    pub fn prepare(&mut self, _: &dyn ObjectStore, _: &Storage, _: bool, _: u32) -> Result<()> {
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

/// Returns false, since this build encrypts nothing.
#[allow(clippy::unnecessary_wraps, clippy::missing_errors_doc)] // mirrors the real function
pub fn encrypts_backups(_: &Storage) -> Result<bool> {
    Ok(false)
}

//! The no-op keyring of builds without the feature `encryption`.

use super::archive::{Damage, Name};
use crate::backup::location::Objects;
use crate::{Error, Storage};

#[derive(Default)]
pub(super) struct Keys;

#[allow(clippy::unused_self, clippy::unnecessary_wraps)] // mirrors the real keyring
impl Keys {
    pub fn open(_: &dyn Objects, _: &Storage) -> Result<Self, Error> {
        Ok(Self)
    }

    pub fn prepare(&mut self, _: &dyn Objects, _: &Storage, _: bool, _: u32) -> Result<(), Error> {
        Ok(())
    }

    pub fn are_used(&self) -> bool {
        false
    }

    pub fn number(&self) -> Option<u32> {
        None
    }

    pub fn name(&self, content: &[u8]) -> Name {
        Name::of(content)
    }

    pub fn encrypt(&self, _: &[u8], _: &mut Vec<u8>, _: usize) {}

    pub fn decrypt(&self, _: &[u8], _: &[u8]) -> Result<Vec<u8>, Damage> {
        Err(Damage::NoKey)
    }
}

//! Stubs of the encryption key ring, for builds without the feature `encryption`.

use std::convert::Infallible;
use std::io;
use std::sync::Arc;

use crate::fs::Backing;

/// An uninhabited type, so none of its methods can run.
#[derive(Clone, Debug)]
pub(crate) struct MasterKeys(Infallible);

impl MasterKeys {
    pub(crate) fn create_file(&self, _: Arc<dyn Backing>) -> io::Result<Arc<dyn Backing>> {
        match self.0 {}
    }

    pub(crate) fn open_file(&self, _: Arc<dyn Backing>) -> io::Result<Arc<dyn Backing>> {
        match self.0 {}
    }

    pub(crate) fn has_intact_key(&self, _: &dyn Backing) -> io::Result<bool> {
        match self.0 {}
    }

    pub(crate) fn rewrap_file_key(&self, _: &dyn Backing) -> io::Result<()> {
        match self.0 {}
    }

    pub(crate) fn encrypt(&self, _: &[u8], _: &mut Vec<u8>, _: usize) {
        match self.0 {}
    }

    pub(crate) fn decrypt(&self, _: &[u8], _: &[u8]) -> Result<Vec<u8>, String> {
        match self.0 {}
    }
}

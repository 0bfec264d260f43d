//! The validators of a collection, as functions on stored contents.

use std::sync::Arc;

use super::Write;
use crate::Result;
use crate::typed::schema::{CollectionName, Schematic, SerializedCollection};

/// Takes the new and the old contents, and returns those to store.
type Erased = fn(&[u8], Option<&[u8]>, &mut Write<'_>) -> Result<Vec<u8>>;
type Validate<T> = fn(&mut T, Option<&T>, &mut Write<'_>) -> Result<()>;
type ValidateDelete<T> = fn(&T, &mut Write<'_>) -> Result<()>;

/// The functions of `validate` and `validate_delete`.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Validators {
    pub write: Option<Erased>,
    pub delete: Option<ValidateDelete<[u8]>>,
}

#[doc(hidden)]
impl Validators {
    pub fn run<C: SerializedCollection>(
        validate: Validate<C::Contents>,
        new: &[u8],
        old: Option<&[u8]>,
        write: &mut Write<'_>,
    ) -> Result<Vec<u8>> {
        let (mut new, old) = (C::deserialize(new)?, old.map(C::deserialize).transpose()?);
        validate(&mut new, old.as_ref(), write)?;
        C::serialize(&new)
    }

    pub fn run_delete<C: SerializedCollection>(
        validate: ValidateDelete<C::Contents>,
        old: &[u8],
        write: &mut Write<'_>,
    ) -> Result<()> {
        validate(&C::deserialize(old)?, write)
    }

    pub fn define(self, schema: &mut Schematic, collection: CollectionName) {
        let policy = schema.policies.entry(collection).or_default();
        policy.validates_writes = self.write.is_some();
        policy.validators = Some(Arc::new(self));
    }
}

impl Schematic {
    #[doc(hidden)]
    #[inline]
    pub fn validators(&self, collection: &CollectionName) -> Option<&Validators> {
        self.policies
            .get(collection)?
            .validators
            .as_ref()?
            .downcast_ref()
    }
}

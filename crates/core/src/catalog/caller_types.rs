//! `CallerTypes`: the types of a program that sends requests to a database that another program has opened.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::Schematic;
use crate::value::key::{KeyField, KeyLayout};
use crate::value::names::{CollectionName, ViewName};
use crate::value::serialization;
use crate::value::types::{DocumentType, Fingerprint};
use crate::{Error, Result};

/// The types of a client, or of another node. They grant nothing, and are not stored. A caller without types has none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CallerTypes {
    /// The type of each collection that the caller knows.
    pub collections: BTreeMap<CollectionName, Arc<DocumentType>>,
    /// The layout of the ids of each.
    pub ids: BTreeMap<CollectionName, KeyLayout>,
    /// A hash of the layout of each view's keys, with the variants in their order.
    pub keys: BTreeMap<ViewName, Fingerprint>,
    #[serde(skip)]
    fingerprint: OnceLock<Fingerprint>,
}

impl CallerTypes {
    /// The greatest length of a description, which is enough for some 10,000 fields.
    pub const BYTES_MAX: usize = 512 << 10;

    pub(super) fn of(schematic: &Schematic) -> Self {
        let mut types = Self::default();
        for collection in schematic.definitions() {
            let (name, ty) = (&collection.name, Arc::clone(collection.document_type()));
            types.collections.insert(name.clone(), ty);
            let ids = anonymous(collection.layout.clone());
            types.ids.insert(name.clone(), ids);
        }
        for view in schematic.views() {
            let keys = hash(&anonymous(view.key_layout()));
            types.keys.insert(view.view_name(), keys);
        }
        types
    }

    /// Returns their identity, which is computed once.
    #[inline]
    pub fn fingerprint(&self) -> Fingerprint {
        *self.fingerprint.get_or_init(|| {
            let types = self.collections.values().map(|ty| ty.fingerprint());
            hash(&(types.collect::<Vec<_>>(), &self.ids, &self.keys))
        })
    }

    /// Returns the description that another program gets. It is in Pot, whose reader limits the depth.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`].
    #[inline] // The default build does not use it.
    pub fn encode(&self) -> Result<Vec<u8>> {
        let description = serialization::to_vec(self).map_err(Error::limit_exceeded)?;
        check_length(&description).map(|()| description)
    }

    /// Reads a description that is not trusted.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`], [`Error::Protocol`].
    #[inline] // The default build does not use it.
    pub fn decode(description: &[u8]) -> Result<Self> {
        check_length(description)?;
        let types = serialization::from_slice::<Self>(description).map_err(Error::protocol)?;
        for ty in types.collections.values() {
            ty.check().map_err(Error::protocol)?;
        }
        Ok(types)
    }
}

fn check_length(description: &[u8]) -> Result<()> {
    if description.len() <= CallerTypes::BYTES_MAX {
        return Ok(());
    }
    Err(Error::limit_exceeded(
        "the description of a schema's types may have 512 KiB: open the database with a schema \
         that has only the collections that this program uses",
    ))
}

fn hash(value: &impl Serialize) -> Fingerprint {
    let hash = Sha256::digest(serialization::to_vec(value).unwrap_or_default());
    Fingerprint(std::array::from_fn(|index| hash[index]))
}

/// Removes Rust's names of types, which differ between two programs.
fn anonymous(mut layout: KeyLayout) -> KeyLayout {
    fn clear_all(fields: &mut [KeyField]) {
        for field in fields {
            clear(&mut field.layout);
        }
    }

    fn clear(layout: &mut KeyLayout) {
        match layout {
            KeyLayout::Other(name) => name.clear(),
            KeyLayout::Option(inner) => clear(inner),
            KeyLayout::Descending(field) => clear(&mut field.layout),
            KeyLayout::Composite(fields) => clear_all(fields),
            KeyLayout::Result(ok, error) => {
                clear(ok);
                clear(error);
            }
            KeyLayout::Enum { variants, .. } => {
                for variant in variants {
                    clear_all(&mut variant.fields);
                }
            }
            _ => {}
        }
    }

    clear(&mut layout);
    layout
}

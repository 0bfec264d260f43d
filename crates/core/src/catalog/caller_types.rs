//! `CallerTypes`: the types of a program that sends requests to a database that another program has opened.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{CollectionDefinition, Schematic};
use crate::value::key::{KeyField, KeyLayout};
use crate::value::names::{CollectionName, ViewName};
use crate::value::serialization;
use crate::value::types::{DocumentType, Fingerprint, Tagging, Type};
use crate::{Error, Result};

/// What each part of a type adds to the size of a description. It may take one byte there, and a hundred in memory.
const PART_BYTES: usize = 10;
const PATH_BYTES_MAX: usize = 4 << 10;

/// The types of a client, or of another node. They grant nothing, and are not stored. A caller without types has none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CallerTypes {
    /// The type of each collection that the caller knows.
    pub collections: BTreeMap<CollectionName, Arc<DocumentType>>,
    /// The types with which it reads earlier versions, if they have a computed default.
    pub previous: BTreeMap<CollectionName, BTreeMap<u16, Arc<DocumentType>>>,
    /// The layout of the ids of each.
    pub ids: BTreeMap<CollectionName, KeyLayout>,
    /// A hash of the layout of each view's keys, with the variants in their order.
    pub keys: BTreeMap<ViewName, Fingerprint>,
    /// Whether they belong to the program that has the database. Its documents are validated only for a session.
    #[serde(skip)]
    pub is_this_program: bool,
    #[serde(skip)]
    fingerprint: OnceLock<Fingerprint>,
}

impl CallerTypes {
    /// The greatest length of a description, which is enough for some 10,000 fields.
    pub const BYTES_MAX: usize = 512 << 10;

    pub(super) fn of(schematic: &Schematic) -> Self {
        let mut types = Self::default();
        for collection in schematic.definitions() {
            types.add(collection);
        }
        for view in schematic.views() {
            let keys = hash(&anonymous(view.key_layout()));
            types.keys.insert(view.view_name(), keys);
        }
        types
    }

    /// Returns a copy, to which this program adds types.
    pub(super) fn for_this_program(&self) -> Self {
        Self {
            is_this_program: true,
            fingerprint: OnceLock::new(),
            ..self.clone()
        }
    }

    /// Adds or replaces the types of a collection.
    pub(super) fn add(&mut self, collection: &CollectionDefinition) {
        let (name, ty) = (&collection.name, Arc::clone(collection.document_type()));
        self.collections.insert(name.clone(), ty);
        let ids = anonymous(collection.layout.clone());
        self.ids.insert(name.clone(), ids);
        self.previous.remove(name);
        for version in 1..collection.version {
            if let Some(ty) = collection.previous_type(version).filter(Type::has_computed) {
                let all = self.previous.entry(name.clone()).or_default();
                all.insert(
                    version,
                    Arc::new(DocumentType::new(version, ty, Vec::new())),
                );
            }
        }
    }

    /// Iterates over the present and the earlier types.
    fn all(&self) -> impl Iterator<Item = (&CollectionName, u16, &Arc<DocumentType>)> {
        let present = self.collections.iter().map(|(name, ty)| (name, 0, ty));
        present.chain(
            self.previous.iter().flat_map(|(name, all)| {
                (all.iter()).map(move |(version, ty)| (name, *version, ty))
            }),
        )
    }

    /// Returns their identity, which is computed once.
    #[inline]
    pub fn fingerprint(&self) -> Fingerprint {
        *self.fingerprint.get_or_init(|| {
            // A leader caches the types of all clients by it, so it must cover all that counts.
            let types = self.all();
            let types = types.map(|(name, version, ty)| (name, version, ty.reader_fingerprint()));
            let types = types.collect_vec();
            hash(&(self.collections.len(), types, &self.ids, &self.keys))
        })
    }

    /// Returns the description that another program gets. It is in Pot, whose reader limits the depth.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`].
    pub fn encode(&self) -> Result<Vec<u8>> {
        let description = serialization::to_vec(self).map_err(Error::limit_exceeded)?;
        check_size(description.len()).map(|()| description)
    }

    /// Reads a description that is not trusted. Also returns its size, which is about a tenth of its memory at most.
    ///
    /// # Errors
    ///
    /// [`Error::LimitExceeded`], [`Error::Protocol`].
    pub fn decode(description: &[u8]) -> Result<(Self, usize)> {
        check_size(description.len())?;
        let types = serialization::from_slice::<Self>(description).map_err(Error::protocol)?;
        // Pot can repeat a text by a short reference, which this does not.
        let mut size = types.encode()?.len();
        for (.., ty) in types.all() {
            ty.check().map_err(Error::protocol)?;
            size += PART_BYTES * count_parts(&ty.contents, 0)?;
        }
        check_size(size).map(|()| (types, size))
    }
}

/// Also limits the names on the way to each part, which a comparison copies for each difference.
fn count_parts(ty: &Type, path_bytes: usize) -> Result<usize> {
    if path_bytes > PATH_BYTES_MAX {
        return Err(Error::limit_exceeded("the path of a field may have 4 KiB"));
    }
    let mut count = 1;
    for (position, child) in ty.parts().enumerate() {
        let name = match ty {
            Type::Struct(one) => one.fields.get(position).map_or(0, |one| one.name.len()),
            Type::Enum(one) => match &one.tagging {
                Tagging::Adjacent(_, content) => one.variants[position].name.len() + content.len(),
                _ => one.variants[position].name.len(),
            },
            _ => 0,
        };
        count += count_parts(child, path_bytes + name)?;
    }
    Ok(count)
}

fn check_size(size: usize) -> Result<()> {
    if size <= CallerTypes::BYTES_MAX {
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

//! The extra object in a full backup that preserves auto-increment counters and document revision numbers, which the
//! backup format of BonsaiDb 0.5 lacks.
//!
//! | field | encoding |
//! |---|---|
//! | length of the next field | varint |
//! | [id counters](IdCounters) | JSON |
//! | revision numbers other than 0 | a [`changeset`]: collection and object name -> number, as a varint |

use std::collections::{BTreeMap, HashMap};
use std::io;

use bonsaidb_core::key::KeyLayout;
use bonsaidb_engine::write::IdCounters;

use crate::changeset::{self, Changeset};
use crate::{Result, varint};

pub(super) const CONTAINER: &str = "_state";
pub(super) const NAME: &str = "ids";
/// The object with the key layout of each collection, as JSON, for readers without the program's types.
pub(super) const LAYOUTS: &str = "layouts";

/// The object with the placement policy, as JSON, if a cluster had one for the database.
pub(super) const PLACEMENT: &str = "placement";

/// The key layouts, by encoded collection name.
pub(super) type Layouts = BTreeMap<String, KeyLayout>;

/// The object, decoded. A backup of 0.5 has none.
#[derive(Debug, Default)]
pub(super) struct State {
    pub counters: Vec<IdCounters>,
    pub revisions: HashMap<Vec<u8>, u32>,
}

/// Records the revision number of the document with this [key](changeset::key_of).
pub(super) fn push_revision(revisions: &mut Changeset, key: &[u8], number: u32) {
    let mut value = Vec::new();
    varint::push(number.into(), &mut value);
    revisions.push(key, Some(&value));
}

pub(super) fn encode(counters: &[IdCounters], revisions: &Changeset) -> Result<Vec<u8>> {
    let json = serde_json::to_vec(counters).map_err(io::Error::from)?;
    let mut object = Vec::new();
    varint::push(json.len() as u64, &mut object);
    object.extend(json);
    object.extend_from_slice(&revisions.bytes);
    Ok(object)
}

/// Returns `None` if the object is damaged.
pub(super) fn decode(mut object: &[u8]) -> Option<State> {
    let length = usize::try_from(varint::split(&mut object)?).ok()?;
    let (json, mut rest) = object.split_at_checked(length)?;
    let (mut revisions, mut key) = (HashMap::new(), Vec::new());
    while !rest.is_empty() {
        let number = varint::split(&mut changeset::decode_next(&mut rest, &mut key)??)?;
        revisions.insert(key.clone(), u32::try_from(number).ok()?);
    }
    Some(State {
        counters: serde_json::from_slice(json).ok()?,
        revisions,
    })
}

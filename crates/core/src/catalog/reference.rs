//! [`Ref`]: the typed id of a document, for fields that refer to another collection.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt::{self, Debug, Display};
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::catalog::Collection;
use crate::expr::reflect::{Referenced, Reflect, Shape};
use crate::value::key::{ByteSource, Key, KeyEncoding, KeyLayout, KeyVisitor};

/// The id of a document of the collection `C`. It is stored, sorted and shown as that id.
///
/// The attribute `#[references]` makes the field a foreign key. Without it, the database checks nothing.
///
/// ```
/// use bonsaidb_core::schema::{Collection, Ref};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize, Collection)]
/// #[collection(name = "folders")]
/// struct Folder {
///     #[references(on_delete = cascade)]
///     parent: Option<Ref<Folder>>,
/// }
///
/// let folder = Folder { parent: Some(Ref::new(7)) };
/// assert_eq!(folder.parent.map(Ref::into_id), Some(7));
/// ```
///
/// # Foreign keys
///
/// In the examples, bugs refer to their team.
///
/// - **The end of the transaction counts.** Its operations may come in any order, and two new documents may refer to each other.
///   Operations inside the transaction do not see its cascades yet. Only a target that is deleted and stored again depends on
///   the order.
/// - **A new reference is never cascaded.** A transaction that pushes a child and deletes its parent fails with
///   `ReferenceNotFound`, or with `DocumentReferenced` under `restrict`.
/// - **Actions are part of the transaction.** They update indexes, and appear in the change feed and the history. The count that
///   a deletion returns excludes them, as does that of a dry run.
/// - **No race leaves an orphan.** If an insert and the deletion of its target run concurrently, either the insert fails, or the
///   deletion acts on the new document.
/// - **A cascade must fit into memory**: one document for about each 3 KiB of `memory_bytes`: 52,224 by default, and 2,730 with
///   8 MiB. Cleared documents also count with their size, as do deleted ones if history is kept. A larger cascade fails with
///   `LimitExceeded`, and changes nothing. Delete the referring documents first, in batches.
/// - **With access rules, a large cascade finishes in the background**, since other users decide its size. This applies to all
///   cascades and clears of a transaction, if one of them begins in a collection with rules or can change one. The target and the
///   first 2,000 referring documents go at once. The others stay visible until their batch, also across a restart, and until
///   then the target's id cannot be used again. A cascade that can delete the target of a `restrict` is always one
///   transaction; a `restrict` on the first target alone does not make it so. A `restrict` in a collection that expires deletes
///   its expired referrers, so their cascades count among the changes.
///
/// # Indexes
///
/// If a declared index begins with the field of a foreign key, such as `#[index(team, created)]` or `#[index(each(watchers))]`,
/// the foreign key uses the shortest such index instead of its own:
///
/// - That index becomes eager, so a write fails if one of its columns has no valid key. Adding, changing or removing it delays
///   writes until the new index is built.
/// - It must not be unique or partial, or have `each` in a later column. The scope of access rules always keeps its own index.
/// - The bugs of a team are then indexed by `created`, and must be sorted to be in the order of their ids. If you page through
///   them in that order, add `#[index(team)]`.
///
/// # Replacing a target
///
/// An overwrite of a team keeps its bugs. A transaction that deletes the team and stores another under its id does not: as in
/// SQLite, the deletion acts on the documents that referred to the old team.
///
/// | a bug that refers to that id at the end | `cascade` or `clear` |
/// |---|---|
/// | it did so before the deletion, also if it is updated afterwards | applies |
/// | it is inserted, upserted or overwritten after the deletion, or changed to refer to it | does not apply |
///
/// After a deletion, `get_or_insert` still finds a document that the cascade will delete. The transaction then fails with
/// `InvalidRequest`: delete that document first, or use `upsert`.
///
/// `restrict` allows such a transaction, as a deferred foreign key of SQLite does: the target exists at the end, and the
/// documents now refer to the new one. The revisions of the new team begin at 0.
///
/// Under access rules, a user cannot replace a scope in this way, nor a document of a collection that a `restrict` refers to. A
/// schema does not open if one user could forbid the deletion of another's document by a `restrict`.
pub struct Ref<C: Collection>(C::PrimaryKey);

impl<C: Collection> Ref<C> {
    /// Returns the reference to the document with this id. `Ref::from(&document)` does the same.
    pub const fn new(id: C::PrimaryKey) -> Self {
        Self(id)
    }

    /// Returns the id.
    pub const fn id(&self) -> &C::PrimaryKey {
        &self.0
    }

    /// Converts the reference to the id.
    pub fn into_id(self) -> C::PrimaryKey {
        self.0
    }
}

impl<C: Collection + 'static> Reflect for Ref<C> {
    const SHAPE: Shape = Shape::Reference(&Referenced {
        collection: C::collection_name,
        id: std::any::TypeId::of::<C::PrimaryKey>,
    });
}

// Derives would put their bounds on the collection, not on its id.
impl<C: Collection> Clone for Ref<C> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<C: Collection<PrimaryKey: Copy>> Copy for Ref<C> {}

impl<C: Collection> PartialEq for Ref<C> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<C: Collection> Eq for Ref<C> {}

impl<C: Collection> PartialOrd for Ref<C> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<C: Collection> Ord for Ref<C> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0)
    }
}

impl<C: Collection<PrimaryKey: Hash>> Hash for Ref<C> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

impl<C: Collection<PrimaryKey: Debug>> Debug for Ref<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Ref").field(&self.0).finish()
    }
}

impl<C: Collection<PrimaryKey: Display>> Display for Ref<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<C: Collection<PrimaryKey: Serialize>> Serialize for Ref<C> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de, C: Collection<PrimaryKey: Deserialize<'de>>> Deserialize<'de> for Ref<C> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        bonsaidb_pot::transparent(deserializer).map(Self)
    }
}

impl<C: Collection> KeyEncoding for Ref<C> {
    type Error = <C::PrimaryKey as KeyEncoding>::Error;

    const LENGTH: Option<usize> = C::PrimaryKey::LENGTH;

    fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
        C::PrimaryKey::describe(visitor);
    }

    fn layout() -> KeyLayout {
        C::PrimaryKey::layout()
    }

    fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
        self.0.as_ord_bytes()
    }
}

impl<'k, C: Collection> Key<'k> for Ref<C> {
    const CAN_OWN_BYTES: bool = C::PrimaryKey::CAN_OWN_BYTES;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        C::PrimaryKey::from_ord_bytes(bytes).map(Self)
    }
}

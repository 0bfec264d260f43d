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

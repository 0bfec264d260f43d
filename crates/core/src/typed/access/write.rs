//! `Write`: the context of a validator, and the interface through which the engine supplies it.

use super::Membership;
use crate::auth::login::Identity;
use crate::request::write::Operation;
use crate::typed::document::{CollectionDocument, DocumentId, OwnedDocument};
use crate::typed::schema::{Collection, CollectionName, SerializedCollection};
use crate::value::key::KeyEncoding;
use crate::{Error, Result};

/// The untyped side of a [`Write`].
#[doc(hidden)]
pub trait WriteHost {
    fn identity(&self) -> Option<&Identity>;
    fn is_operator(&self) -> bool;
    fn id(&self) -> &DocumentId;
    fn get(
        &mut self,
        collection: &CollectionName,
        id: &DocumentId,
        is_unrestricted: bool,
    ) -> Result<Option<OwnedDocument>>;
    fn membership(
        &mut self,
        members: &CollectionName,
        user: u64,
        scope: &[u8],
    ) -> Result<Option<OwnedDocument>>;
    fn apply(&mut self, operation: Operation) -> Result<()>;
}

/// The write that a validator examines: its user, and its transaction.
///
/// A validator may run several times for one write, so it must have no other effects than those made here.
pub struct Write<'a> {
    host: &'a mut dyn WriteHost,
}

crate::support::debug_fields!(['a] self => Write<'a> {
    identity: self.host.identity(),
    id: self.host.id(),
});

impl<'a> Write<'a> {
    #[doc(hidden)]
    pub fn new(host: &'a mut dyn WriteHost) -> Self {
        Self { host }
    }

    /// Returns the id of the writing user, or `None` for an anonymous session or that of a role.
    pub fn user(&self) -> Option<u64> {
        match self.host.identity()? {
            Identity::User { id, .. } => Some(*id),
            Identity::Role { .. } => None,
        }
    }

    /// Returns the id of the writing user.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] if there is none.
    pub fn user_id(&self) -> Result<u64> {
        self.user()
            .ok_or_else(|| Error::refused("", "the session has no user; log in as one"))
    }

    /// Returns the name of the writing user, if there is one.
    pub fn username(&self) -> Option<&str> {
        match self.host.identity()? {
            Identity::User { username, .. } => Some(username),
            Identity::Role { .. } => None,
        }
    }

    /// Returns whether the session is an [operator](super::is_operator).
    pub fn is_operator(&self) -> bool {
        self.host.is_operator()
    }

    /// Returns the id of the written document, also of a new one. `C` is its collection.
    ///
    /// # Errors
    ///
    /// [`Error::Other`] if `C` has another type of ids.
    pub fn id<C: Collection>(&self) -> Result<C::PrimaryKey> {
        self.host.id().deserialize()
    }

    /// Reads a document in the transaction, under the rules: one that is hidden from the user is missing.
    ///
    /// # Errors
    ///
    /// Those of a read. [`Error::Unsupported`] in a sharded database.
    pub fn get<C: SerializedCollection>(
        &mut self,
        id: &C::PrimaryKey,
    ) -> Result<Option<CollectionDocument<C>>> {
        self.read(id, false)
    }

    /// Reads a document regardless of the rules. A refusal or a field that depends on it reveals that much to the user.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    pub fn get_unrestricted<C: SerializedCollection>(
        &mut self,
        id: &C::PrimaryKey,
    ) -> Result<Option<CollectionDocument<C>>> {
        self.read(id, true)
    }

    /// Returns a membership of `user` in a scope. Returns `None` unless the writer is a member there too, or an operator.
    ///
    /// # Errors
    ///
    /// Those of [`get`](Self::get).
    pub fn membership<M: Membership>(
        &mut self,
        user: u64,
        scope: &M::Scope,
    ) -> Result<Option<CollectionDocument<M>>> {
        let scope = scope.as_ord_bytes().map_err(Error::key_serialization)?;
        let found = self.host.membership(&M::collection_name(), user, &scope)?;
        found.as_ref().map(CollectionDocument::try_from).transpose()
    }

    /// Inserts a document, as [`apply`](Self::apply) does.
    ///
    /// # Errors
    ///
    /// Those of [`apply`](Self::apply), and of serialization.
    pub fn push<C: SerializedCollection<Contents = C>>(&mut self, contents: &C) -> Result<()> {
        self.apply(Operation::push_serialized::<C>(contents)?)
    }

    /// Adds an operation on one document to the transaction, after this write. Rules and validators do not apply to it.
    ///
    /// # Errors
    ///
    /// [`Error::Unsupported`] for other operations, and in a sharded database.
    pub fn apply(&mut self, mut operation: Operation) -> Result<()> {
        operation.resolve_typed();
        self.host.apply(operation)
    }

    fn read<C: SerializedCollection>(
        &mut self,
        id: &C::PrimaryKey,
        is_unrestricted: bool,
    ) -> Result<Option<CollectionDocument<C>>> {
        let id = DocumentId::new::<C::PrimaryKey, C::PrimaryKey>(id)?;
        let found = self.host.get(&C::collection_name(), &id, is_unrestricted)?;
        found.as_ref().map(CollectionDocument::try_from).transpose()
    }
}

//! `Schematic`: the registry of a schema's collections, views and constraints, by name and by type.

use std::any::TypeId;
use std::sync::{Arc, OnceLock};

use bonsaidb_collections::{IteratorExt, LiteMap};

use crate::catalog::attachments::AttachmentDefinition;
use crate::catalog::definition::{CollectionDefinition, CollectionFunctions, DescribedCollection};
use crate::catalog::foreign_key::{self, ForeignKey};
use crate::catalog::other_types::OtherTypes;
use crate::catalog::search::SearchDefinition;
use crate::catalog::shared_index::{self, SharedIndex};
use crate::catalog::steps::{self, Rename, Step};
use crate::catalog::upgrade::BeginUpgrade;
use crate::catalog::{CallerTypes, Collection, Schema, Serialized, View};
use crate::expr::evaluate::{Evaluator, Links};
use crate::value::document::{BorrowedDocument, DocumentId, KeyId};
use crate::value::key::{KeyDescription, KeyLayout};
use crate::value::names::{CollectionName, SchemaName, ViewName};
use crate::{Error, Result};

/// The collections and views of a schema.
pub struct Schematic {
    /// The name of the schema.
    pub name: SchemaName,
    pub(super) collection_types: Vec<TypeId>,
    collections: LiteMap<CollectionName, CollectionDefinition>,
    has_encryption_keys: bool,
    view_types: LiteMap<TypeId, ViewName>,
    views: LiteMap<ViewName, Box<dyn Serialized>>,
    /// Each collection's views in definition order. The collection may not be defined yet, since one
    /// may define views of another.
    views_by_collection: LiteMap<CollectionName, Vec<ViewName>>,
    attachments: Vec<AttachmentDefinition>,
    upgrades: Vec<BeginUpgrade>,
    foreign_keys: Vec<ForeignKey>,
    /// The evaluators refer to it weakly.
    links: Option<Arc<Links>>,
    pub(crate) steps: Vec<Step>,
    renames: Vec<Rename>,
    caller_types: OnceLock<Arc<CallerTypes>>,
    pub(super) other_types: OtherTypes,
    #[cfg(feature = "access")]
    pub(crate) policies: LiteMap<CollectionName, super::rules::Policy>,
    /// Set by the first rules, so that a program without any links none of their code. That is a tenth of a page in a browser.
    #[cfg(feature = "access")]
    pub(super) finish_rules: Option<fn(&mut Self) -> Result<()>>,
}

impl Schematic {
    /// Returns the definition of `S`.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionAlreadyDefined`], [`Error::ViewAlreadyRegistered`], [`Error::InvalidRequest`] for a field with
    /// `#[references]` whose target is missing, or that restricts an expiry, and for inconsistent access rules or steps.
    pub fn from_schema<S: Schema + ?Sized>() -> Result<Self> {
        Self::build(S::schema_name(), S::define_collections)
    }

    fn build(name: SchemaName, define: fn(&mut Self) -> Result<()>) -> Result<Self> {
        let mut schematic = Self::empty(name);
        define(&mut schematic)?;
        foreign_key::check(&schematic)?;
        schematic.renames = steps::resolve(&schematic)?;
        #[cfg(feature = "access")]
        if let Some(finish) = schematic.finish_rules {
            finish(&mut schematic)?;
        }
        for position in 0..schematic.foreign_keys.len() {
            schematic.share_index(position);
        }
        let sources = schematic
            .definitions()
            .map(|one| (one.name.clone(), Arc::clone(&one.source)));
        let keys = schematic
            .foreign_keys
            .iter()
            .map(|key| (key.index.collection.clone(), key.field, key.target.clone()));
        schematic.links = Some(Links::connect(sources.collect_vec(), keys.collect_vec()));
        Ok(schematic)
    }

    /// Replaces the index of a foreign key by a [declared one](shared_index), if there is one.
    fn share_index(&mut self, position: usize) -> Option<()> {
        let name = self.foreign_keys[position].index.clone();
        #[cfg(feature = "access")]
        if super::rules::is_index_of_scope(self, &name) {
            return None;
        }
        let declared = (self.view_types.values())
            .filter(|view| view.collection == name.collection)
            .filter_map(|view| self.find_view(view));
        let (index, definition) = shared_index::find(self.find_view(&name)?, declared)?;
        self.views.get_mut(&index)?.make_eager();
        (self.views_by_collection.get_mut(&name.collection)?).retain(|view| *view != name);
        let (own, key) = (self.views.remove(&name)?, &mut self.foreign_keys[position]);
        (key.index, key.shared) = (index, Some(Arc::new(SharedIndex { definition, own })));
        Some(())
    }

    /// Builds a read-only catalog from a database's stored description.
    #[doc(hidden)]
    #[must_use]
    pub fn described(
        name: SchemaName,
        collections: Vec<DescribedCollection>,
        views: Vec<Box<dyn Serialized>>,
    ) -> Self {
        let mut schematic = Self::empty(name);
        for described in collections {
            schematic.insert_collection(CollectionDefinition::described(described));
        }
        for view in views {
            schematic.insert_view(view);
        }
        schematic
    }

    /// Returns the same collections, without views, search, expiry and foreign keys.
    #[doc(hidden)]
    #[must_use]
    pub fn without_views(&self) -> Self {
        let mut collections = self.collections.clone();
        for (_, collection) in &mut collections {
            collection.search = None;
        }
        Self {
            collection_types: self.collection_types.clone(),
            collections,
            has_encryption_keys: self.has_encryption_keys,
            upgrades: self.upgrades.clone(),
            links: self.links.clone(),
            steps: self.steps.clone(),
            renames: self.renames.clone(),
            #[cfg(feature = "access")]
            policies: self.policies.clone(),
            ..Self::empty(self.name.clone())
        }
    }

    /// Adds a collection of raw bytes, unless there is one of that name.
    #[doc(hidden)]
    #[inline] // The default build does not use it.
    pub fn add_untyped(&mut self, name: CollectionName, layout: KeyLayout) {
        if !self.collections.contains_key(&name) {
            let collection = DescribedCollection {
                name,
                layout,
                format: None,
                version: 1,
                is_encrypted: false,
            };
            self.insert_collection(CollectionDefinition::described(collection));
        }
    }

    /// Declares that two collections hold the attachments of a third.
    #[doc(hidden)]
    #[inline] // The default build does not use it.
    pub fn define_attachments(&mut self, definition: AttachmentDefinition) {
        self.attachments.push(definition);
    }

    #[doc(hidden)]
    #[must_use]
    pub fn attachments(&self) -> &[AttachmentDefinition] {
        &self.attachments
    }

    /// Adds an upgrade for the backups of BonsaiDb 0.5.
    #[doc(hidden)]
    pub fn define_upgrade(&mut self, upgrade: BeginUpgrade) {
        self.upgrades.push(upgrade);
    }

    #[doc(hidden)]
    #[must_use]
    pub fn upgrades(&self) -> &[BeginUpgrade] {
        &self.upgrades
    }

    /// Returns the steps, in order.
    #[doc(hidden)]
    #[must_use]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }

    /// Returns the former names of the collections.
    #[doc(hidden)]
    #[must_use]
    pub fn renames(&self) -> &[Rename] {
        &self.renames
    }

    /// Returns the name that a collection has in this schema, if a step renames it.
    #[doc(hidden)]
    #[must_use]
    pub fn new_name(&self, former: &CollectionName) -> Option<&CollectionName> {
        let rename = self.renames.iter().find(|rename| rename.former == *former);
        rename.map(|rename| &rename.new)
    }

    /// Returns the error for a missing collection or view: `otherwise`, unless the collection was renamed.
    #[doc(hidden)]
    #[cold]
    #[must_use]
    pub fn not_found(&self, collection: &CollectionName, otherwise: Error) -> Error {
        let new = self.new_name(collection);
        new.map_or(otherwise, |new| Error::collection_renamed(collection, new))
    }

    /// Adds the collection `C` and its views.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionAlreadyDefined`] if the name is in use, [`Error::ViewAlreadyRegistered`].
    pub fn define_collection<C: Collection + 'static>(&mut self) -> Result<()> {
        self.add_collection(
            TypeId::of::<C>(),
            &const { CollectionFunctions::of::<C>(C::reflection) },
            C::id_generator().is_some(),
        )
    }

    pub(super) fn add_collection(
        &mut self,
        type_id: TypeId,
        functions: &CollectionFunctions,
        generates_ids: bool,
    ) -> Result<()> {
        let definition = CollectionDefinition::typed(functions, generates_ids);
        if self.collections.contains_key(&definition.name) {
            return Err(Error::CollectionAlreadyDefined);
        }
        self.insert_collection(definition);
        self.collection_types.push(type_id);
        (functions.define_views)(self)
    }

    fn insert_collection(&mut self, definition: CollectionDefinition) {
        self.has_encryption_keys |= definition.encryption_key.is_some();
        self.collections.insert(definition.name.clone(), definition);
    }

    /// Adds the erased form of the view with the type `type_id`.
    pub(crate) fn add_view(&mut self, type_id: TypeId, view: Box<dyn Serialized>) -> Result<()> {
        let name = view.view_name();
        // The engine knows its own indexes by their names.
        if [super::expiry::INDEX_NAME, super::search::INDEX_NAME].contains(&name.name.as_ref()) {
            return Err(Error::ViewAlreadyRegistered(name));
        }
        self.add_untyped_view(view)?;
        self.view_types.insert(type_id, name);
        Ok(())
    }

    pub(crate) fn add_untyped_view(&mut self, view: Box<dyn Serialized>) -> Result<()> {
        let name = view.view_name();
        if self.views.contains_key(&name) {
            return Err(Error::ViewAlreadyRegistered(name));
        }
        self.insert_view(view);
        Ok(())
    }

    pub(super) fn add_foreign_key(&mut self, key: ForeignKey) {
        self.foreign_keys.push(key);
    }

    /// Returns the fields with `#[references]` of all collections.
    #[doc(hidden)]
    pub fn foreign_keys(&self) -> &[ForeignKey] {
        &self.foreign_keys
    }

    /// Returns the definition of a collection's [full-text index](crate::search), if it has one.
    #[doc(hidden)]
    pub fn search_definition(&self, collection: &CollectionName) -> Option<&SearchDefinition> {
        self.collections.get(collection)?.search.as_ref()
    }

    /// Returns whether any collection has access rules, memberships or validators.
    #[doc(hidden)]
    #[inline]
    #[cfg_attr(not(feature = "access"), allow(clippy::missing_const_for_fn))]
    pub fn is_governed(&self) -> bool {
        #[cfg(feature = "access")]
        if !self.policies.is_empty() {
            return true;
        }
        false
    }

    fn insert_view(&mut self, view: Box<dyn Serialized>) {
        let name = view.view_name();
        let of_collection = self.views_by_collection.entry(name.collection.clone());
        of_collection.or_default().push(name.clone());
        self.views.insert(name, view);
    }

    pub(super) fn empty(name: SchemaName) -> Self {
        Self {
            name,
            collection_types: Vec::new(),
            collections: LiteMap::new(),
            has_encryption_keys: false,
            view_types: LiteMap::new(),
            views: LiteMap::new(),
            views_by_collection: LiteMap::new(),
            attachments: Vec::new(),
            upgrades: Vec::new(),
            foreign_keys: Vec::new(),
            links: None,
            steps: Vec::new(),
            renames: Vec::new(),
            caller_types: OnceLock::new(),
            other_types: OtherTypes::default(),
            #[cfg(feature = "access")]
            policies: LiteMap::new(),
            #[cfg(feature = "access")]
            finish_rules: None,
        }
    }

    /// Returns the types that the requests of a program with this schema are written for.
    #[doc(hidden)]
    #[inline]
    pub fn caller_types(&self) -> &Arc<CallerTypes> {
        (self.caller_types).get_or_init(|| Arc::new(CallerTypes::of(self)))
    }

    /// Returns true if the type `C` was defined.
    pub fn contains_collection<C: Collection + 'static>(&self) -> bool {
        self.collection_types.contains(&TypeId::of::<C>())
    }

    /// Returns the description of a collection's primary key, or `None` for an unknown collection.
    pub fn collection_primary_key_description<'a>(
        &'a self,
        collection: &CollectionName,
    ) -> Option<&'a KeyDescription> {
        Some(&self.collections.get(collection)?.key)
    }

    /// Returns the definition of a collection, or [`Error::CollectionNotFound`].
    #[doc(hidden)]
    pub fn collection(&self, name: &CollectionName) -> Result<&CollectionDefinition> {
        let found = self.collections.get(name);
        found.ok_or_else(|| self.not_found(name, Error::CollectionNotFound))
    }

    /// Like [`collection`](Self::collection), for adding an option.
    #[doc(hidden)]
    pub fn collection_mut(&mut self, name: &CollectionName) -> Result<&mut CollectionDefinition> {
        self.collections
            .get_mut(name)
            .ok_or(Error::CollectionNotFound)
    }

    /// Iterates over the definitions of all collections, by name.
    #[doc(hidden)]
    pub fn definitions(&self) -> impl Iterator<Item = &CollectionDefinition> {
        self.collections.values()
    }

    /// Returns an evaluator of filters, sort keys and updates on a collection's documents.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`].
    #[doc(hidden)]
    pub fn evaluator(&self, collection: &CollectionName) -> Result<Evaluator> {
        Ok(self.collection(collection)?.evaluator())
    }

    /// Fails if `id` or `contents` do not decode as the types of the collection, as far as these are known.
    #[doc(hidden)]
    pub fn check_document(
        &self,
        collection: &CollectionName,
        id: Option<&DocumentId>,
        contents: &[u8],
    ) -> Result<()> {
        let Some(definition) = self.collections.get(collection) else {
            return Ok(());
        };
        if definition.check_document(id, contents)? {
            return Ok(());
        }
        // A collection that is not derived shows its type only to its views.
        let id = id.cloned().map_or_else(|| (definition.next_id)(None), Ok);
        let Ok(id) = id else {
            return Ok(());
        };
        let mut views = self.views_in_collection(collection).peekable();
        if views.peek().is_none() {
            return Ok(());
        }
        let document = BorrowedDocument::new(id, contents);
        Ok(views.try_for_each(|view| view.check_document(&document))?)
    }

    /// Returns the id after `id`, or the first one.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], [`Error::DocumentPush`] if the primary key has no next
    /// value.
    pub fn next_id_for_collection(
        &self,
        collection: &CollectionName,
        id: Option<DocumentId>,
    ) -> Result<DocumentId> {
        (self.collection(collection)?.next_id)(id)
    }

    /// Returns the view of this name.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`].
    pub fn view_by_name(&self, name: &ViewName) -> Result<&dyn Serialized> {
        (self.find_view(name)).ok_or_else(|| self.not_found(&name.collection, Error::ViewNotFound))
    }

    pub(super) fn find_view(&self, name: &ViewName) -> Option<&dyn Serialized> {
        self.views.get(name).map(|view| &**view)
    }

    /// Returns the view of this type.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`].
    pub fn view<V: View + 'static>(&self) -> Result<&dyn Serialized> {
        let name = self
            .view_types
            .get(&TypeId::of::<V>())
            .ok_or(Error::ViewNotFound)?;
        self.view_by_name(name)
    }

    /// Iterates over all views, in no particular order.
    pub fn views(&self) -> impl Iterator<Item = &dyn Serialized> {
        self.views.values().map(|view| &**view)
    }

    /// Iterates over the views of a collection, in the order of their definition.
    pub fn views_in_collection<'a>(
        &'a self,
        collection: &CollectionName,
    ) -> impl Iterator<Item = &'a dyn Serialized> + use<'a> {
        self.views_by_collection
            .get(collection)
            .filter(|_| self.collections.contains_key(collection))
            .into_iter()
            .flatten()
            .filter_map(|name| self.view_by_name(name).ok())
    }

    /// Iterates over the eager and unique views of a collection, in the order of their definition.
    pub fn eager_views_in_collection<'a>(
        &'a self,
        collection: &CollectionName,
    ) -> impl Iterator<Item = &'a dyn Serialized> + use<'a> {
        self.views_in_collection(collection)
            .filter(|view| view.update_policy().is_eager())
    }

    /// Returns whether any collection names an encryption key.
    #[doc(hidden)]
    pub const fn has_encryption_keys(&self) -> bool {
        self.has_encryption_keys
    }

    /// Returns the key a collection is encrypted with, if it is.
    pub fn encryption_key_for_collection(&self, collection: &CollectionName) -> Option<&KeyId> {
        self.collections.get(collection)?.encryption_key.as_ref()
    }

    /// Iterates over the names of all collections, in no particular order.
    pub fn collections(&self) -> impl Iterator<Item = &CollectionName> {
        self.collections.keys()
    }
}

crate::support::debug_fields!(self => Schematic {
    name: self.name,
    collections: self.collections.keys().collect_vec(),
    views: self.views.keys().collect_vec(),
});

/// A handle that knows the schema of its database.
pub trait HasSchema {
    /// Returns the schema's definition.
    fn schematic(&self) -> &Schematic;

    /// Returns the collections that have documents and that the schema lacks, as far as the handle can learn of them.
    #[doc(hidden)]
    fn unknown_collections(&self) -> Result<Vec<CollectionName>> {
        Ok(Vec::new())
    }
}

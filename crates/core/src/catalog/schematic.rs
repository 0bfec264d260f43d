//! `Schematic`: the run-time catalog of a schema's collections and views, by name and by type.

use std::any::TypeId;
use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};

use crate::catalog::attachments::AttachmentDefinition;
use crate::catalog::evaluation::source;
use crate::catalog::foreign_key::ForeignKey;
use crate::catalog::ids::{next_id_of, reencode_id};
use crate::catalog::search::SearchDefinition;
use crate::catalog::unknown_fields::{self, FindUnknownFields};
use crate::catalog::upgrade::BeginUpgrade;
use crate::catalog::{Collection, Decode, JsonDocuments, Schema, Serialized, View};
use crate::expr::evaluate::Source;
use crate::value::key::{KeyDescription, KeyEncoding, KeyLayout};
use crate::value::names::{CollectionName, SchemaName, ViewName};
use crate::value::record::{BorrowedDocument, DocumentId, KeyId};
use crate::{Error, Result};

/// The collections and views of a schema.
pub struct Schematic {
    /// The name of the schema.
    pub name: SchemaName,
    collection_types: HashSet<TypeId>,
    collections: BTreeMap<CollectionName, CollectionDefinition>,
    has_encryption_keys: bool,
    view_types: BTreeMap<TypeId, ViewName>,
    views: BTreeMap<ViewName, Box<dyn Serialized>>,
    /// Each collection's views in definition order. The collection may not be defined yet, since one
    /// may define views of another.
    views_by_collection: BTreeMap<CollectionName, Vec<ViewName>>,
    attachments: Vec<AttachmentDefinition>,
    upgrades: Vec<BeginUpgrade>,
    foreign_keys: Vec<ForeignKey>,
    searches: Vec<(CollectionName, SearchDefinition)>,
    #[cfg(feature = "access")]
    pub(crate) policies: BTreeMap<CollectionName, super::rules::Policy>,
}

#[derive(Clone)]
struct CollectionDefinition {
    key: KeyDescription,
    layout: KeyLayout,
    format: Option<&'static str>,
    version: u16,
    encryption_key: Option<KeyId>,
    next_id: NextId,
    generates_ids: bool,
    json: Option<JsonDocuments>,
    #[cfg(feature = "schemars")]
    json_schema: Option<crate::catalog::Describe>,
    source: std::sync::Arc<Source>,
    decode: Option<Decode>,
    reencode_id: fn(&DocumentId) -> Result<DocumentId>,
    has_natural_id: bool,
    /// Set if the collection protects unknown fields.
    unknown_fields: Option<FindUnknownFields>,
}

/// The functions of a collection's type. As constant data, they cost a program less build time than calls do.
struct CollectionFunctions {
    name: fn() -> CollectionName,
    key: fn() -> KeyDescription,
    layout: fn() -> KeyLayout,
    format: fn() -> Option<&'static str>,
    version: fn() -> u16,
    encryption_key: fn() -> Option<KeyId>,
    next_id: NextId,
    json: fn() -> Option<JsonDocuments>,
    #[cfg(feature = "schemars")]
    json_schema: fn() -> Option<crate::catalog::Describe>,
    reflection: fn() -> Option<&'static crate::expr::reflect::Reflection>,
    decode: fn() -> Option<Decode>,
    reencode_id: fn(&DocumentId) -> Result<DocumentId>,
    has_natural_id: fn() -> bool,
    define_views: fn(&mut Schematic) -> Result<()>,
}

/// The stored description of a collection, for a program without its type.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct DescribedCollection {
    pub name: CollectionName,
    pub layout: KeyLayout,
    pub format: Option<&'static str>,
    pub version: u16,
    /// Whether its type names an encryption key.
    pub is_encrypted: bool,
}

/// Returns the id after this one, or the first.
#[doc(hidden)]
pub type NextId = fn(Option<DocumentId>) -> Result<DocumentId>;

impl Schematic {
    /// Returns the definition of `S`.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionAlreadyDefined`], [`Error::ViewAlreadyRegistered`], [`Error::InvalidRequest`] for a field with
    /// `#[references]` whose target is missing, or that restricts an expiry, and for inconsistent access rules.
    pub fn from_schema<S: Schema + ?Sized>() -> Result<Self> {
        Self::build(S::schema_name(), S::define_collections)
    }

    fn build(name: SchemaName, define: fn(&mut Self) -> Result<()>) -> Result<Self> {
        let mut schematic = Self::empty(name);
        define(&mut schematic)?;
        schematic.check_foreign_keys()?;
        #[cfg(feature = "access")]
        schematic.check_rules()?;
        #[cfg(feature = "access")]
        schematic.protect_attachments();
        Ok(schematic)
    }

    /// Builds a read-only catalog from a database's stored description.
    #[doc(hidden)]
    #[must_use]
    pub fn described(
        name: SchemaName,
        collections: Vec<DescribedCollection>,
        views: Vec<Box<dyn Serialized>>,
    ) -> Self {
        let has_encryption_keys = collections.iter().any(|described| described.is_encrypted);
        let collections = collections.into_iter().map(|described| {
            let definition = CollectionDefinition {
                key: KeyDescription::Other(Cow::Owned(described.layout.to_string())),
                source: source(None, described.layout.clone(), described.version, None),
                layout: described.layout,
                format: described.format,
                version: described.version,
                encryption_key: described.is_encrypted.then_some(KeyId::Master),
                next_id: |_| {
                    Err(Error::unsupported(
                        "assigning new ids requires the application's types",
                    ))
                },
                generates_ids: false,
                json: None,
                #[cfg(feature = "schemars")]
                json_schema: None,
                decode: None,
                reencode_id: |id| Ok(id.clone()),
                has_natural_id: false,
                unknown_fields: None,
            };
            (described.name, definition)
        });
        let mut schematic = Self::empty(name);
        schematic.collections = collections.collect();
        schematic.has_encryption_keys = has_encryption_keys;
        for view in views {
            schematic.insert_view(view);
        }
        schematic
    }

    /// Returns the same collections, without views, search, expiry and foreign keys.
    #[doc(hidden)]
    #[must_use]
    pub fn without_views(&self) -> Self {
        Self {
            collection_types: self.collection_types.clone(),
            collections: self.collections.clone(),
            has_encryption_keys: self.has_encryption_keys,
            upgrades: self.upgrades.clone(),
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
            self.collections.extend(
                Self::described(self.name.clone(), vec![collection], Vec::new()).collections,
            );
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

    /// Adds the collection `C` and its views.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionAlreadyDefined`] if the name is in use, [`Error::ViewAlreadyRegistered`].
    pub fn define_collection<C: Collection + 'static>(&mut self) -> Result<()> {
        self.add_collection(
            TypeId::of::<C>(),
            &const {
                CollectionFunctions {
                    name: C::collection_name,
                    key: KeyDescription::for_key::<C::PrimaryKey>,
                    layout: C::PrimaryKey::layout,
                    format: C::format_name,
                    version: C::version,
                    encryption_key: C::encryption_key,
                    next_id: next_id_of::<C>,
                    json: C::json_documents,
                    #[cfg(feature = "schemars")]
                    json_schema: C::contents_schema,
                    reflection: C::reflection,
                    decode: C::decoder,
                    reencode_id: reencode_id::<C::PrimaryKey>,
                    has_natural_id: C::has_natural_id,
                    define_views: C::define_views,
                }
            },
            C::id_generator().is_some(),
        )
    }

    fn add_collection(
        &mut self,
        type_id: TypeId,
        of: &CollectionFunctions,
        generates_ids: bool,
    ) -> Result<()> {
        let (name, layout, version, json) =
            ((of.name)(), (of.layout)(), (of.version)(), (of.json)());
        let definition = CollectionDefinition {
            key: (of.key)(),
            source: source((of.reflection)(), layout.clone(), version, json),
            layout,
            format: (of.format)(),
            version,
            encryption_key: (of.encryption_key)(),
            next_id: of.next_id,
            generates_ids,
            json,
            #[cfg(feature = "schemars")]
            json_schema: (of.json_schema)(),
            decode: (of.decode)(),
            reencode_id: of.reencode_id,
            has_natural_id: (of.has_natural_id)(),
            unknown_fields: None,
        };
        if self.collections.contains_key(&name) {
            return Err(Error::CollectionAlreadyDefined);
        }
        self.has_encryption_keys |= definition.encryption_key.is_some();
        self.collections.insert(name, definition);
        self.collection_types.insert(type_id);
        (of.define_views)(self)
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
    pub fn search_definition(&self, collection: &CollectionName) -> Option<&SearchDefinition> {
        let found = self.searches.iter().find(|(name, _)| name == collection);
        found.map(|(_, definition)| definition)
    }

    /// Adds the full-text index of a collection that has none, without checking it.
    #[doc(hidden)]
    #[inline] // The default build does not use it.
    pub fn add_search_definition(
        &mut self,
        collection: CollectionName,
        definition: SearchDefinition,
    ) {
        self.searches.push((collection, definition));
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

    fn empty(name: SchemaName) -> Self {
        Self {
            name,
            collection_types: HashSet::new(),
            collections: BTreeMap::new(),
            has_encryption_keys: false,
            view_types: BTreeMap::new(),
            views: BTreeMap::new(),
            views_by_collection: BTreeMap::new(),
            attachments: Vec::new(),
            upgrades: Vec::new(),
            foreign_keys: Vec::new(),
            searches: Vec::new(),
            #[cfg(feature = "access")]
            policies: BTreeMap::new(),
        }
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

    /// Returns the layout of a collection's ids, or `None` for an unknown collection.
    pub fn collection_key_layout(&self, collection: &CollectionName) -> Option<&KeyLayout> {
        Some(&self.collections.get(collection)?.layout)
    }

    /// Returns the name of a collection's serialization format, if it declares one.
    pub fn collection_format_name(&self, collection: &CollectionName) -> Option<&'static str> {
        self.collections.get(collection)?.format
    }

    /// Returns the version of a collection's documents, or `None` for an unknown collection.
    pub fn collection_version(&self, collection: &CollectionName) -> Option<u16> {
        Some(self.collections.get(collection)?.version)
    }

    pub(super) fn source(&self, collection: &CollectionName) -> Result<&std::sync::Arc<Source>> {
        match self.collections.get(collection) {
            Some(definition) => Ok(&definition.source),
            None => Err(Error::CollectionNotFound),
        }
    }

    /// Returns whether a collection's key type encodes an id like this. Some types also read other encodings.
    #[cfg(feature = "access")]
    #[doc(hidden)]
    pub fn is_canonical_id(&self, collection: &CollectionName, id: &DocumentId) -> bool {
        let definition = self.collections.get(collection);
        definition.is_some_and(|one| (one.reencode_id)(id).is_ok_and(|canonical| canonical == *id))
    }

    /// Returns a collection's JSON codec, if it has one.
    pub fn json_documents(&self, collection: &CollectionName) -> Option<JsonDocuments> {
        self.collections.get(collection)?.json
    }

    /// Returns the JSON Schema of a collection's contents, if their type has one.
    #[cfg(feature = "schemars")]
    #[doc(hidden)]
    pub fn json_schema(&self, collection: &CollectionName) -> Option<crate::catalog::Describe> {
        self.collections.get(collection)?.json_schema
    }

    /// Returns the function that finds the natural id in contents, if the collection has one.
    #[doc(hidden)]
    pub fn natural_id_function(&self, collection: &CollectionName) -> Option<Decode> {
        let definition = self.collections.get(collection)?;
        definition.decode.filter(|_| definition.has_natural_id)
    }

    pub(crate) fn set_unknown_fields_function(
        &mut self,
        collection: &CollectionName,
        find: FindUnknownFields,
    ) -> Result<()> {
        let definition = self.collections.get_mut(collection);
        definition.ok_or(Error::CollectionNotFound)?.unknown_fields = Some(find);
        Ok(())
    }

    /// Returns the function that finds unknown fields, if the collection protects them.
    #[doc(hidden)]
    pub fn unknown_fields_function(
        &self,
        collection: &CollectionName,
    ) -> Option<FindUnknownFields> {
        self.collections.get(collection)?.unknown_fields
    }

    /// Returns the paths of the fields in `contents` that a collection's type ignores. Returns `None` if there is no such type
    /// with the default format.
    #[doc(hidden)]
    #[inline] // The default build does not use it.
    pub fn unknown_fields(
        &self,
        collection: &CollectionName,
        contents: &[u8],
    ) -> Option<Result<Vec<String>>> {
        let definition = self
            .collections
            .get(collection)
            .filter(|definition| definition.format == Some("pot"))?;
        #[cfg(feature = "json")]
        if let Some(json) = definition.json {
            return Some(json.unknown_fields(contents));
        }
        let format = definition.source.format()?;
        Some(unknown_fields::find(contents, &|contents| {
            (format.serialize)(&*(format.deserialize)(contents)?)
        }))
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
        id.map(definition.reencode_id).transpose()?;
        if let Some(decode) = definition.decode {
            return decode(contents).map(drop);
        }
        if let Some(format) = definition.source.format() {
            return (format.deserialize)(contents).map(drop);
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
        self.next_id_function(collection)?(id)
    }

    /// Returns the function behind [`next_id_for_collection`](Self::next_id_for_collection), which saves a lookup per
    /// document.
    #[doc(hidden)]
    pub fn next_id_function(&self, collection: &CollectionName) -> Result<NextId> {
        let definition = self.collections.get(collection);
        let definition = definition.ok_or(Error::CollectionNotFound)?;
        Ok(definition.next_id)
    }

    /// Returns whether a collection has an [id generator](Collection::id_generator), so that a new id ignores the last.
    pub fn generates_ids(&self, collection: &CollectionName) -> bool {
        self.collections
            .get(collection)
            .is_some_and(|definition| definition.generates_ids)
    }

    /// Returns the view of this name.
    ///
    /// # Errors
    ///
    /// [`Error::ViewNotFound`].
    pub fn view_by_name(&self, name: &ViewName) -> Result<&dyn Serialized> {
        self.views
            .get(name)
            .map(|view| &**view)
            .ok_or(Error::ViewNotFound)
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
    collections: self.collections.keys(),
    views: self.views.keys(),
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

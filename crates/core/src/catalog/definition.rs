//! `CollectionDefinition`: what a program knows of one collection at run time, with its Rust type erased.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use bonsaidb_collections::IteratorExt;

use crate::catalog::ids::{next_id_of, reencode_id};
use crate::catalog::keep::Keeper;
use crate::catalog::search::SearchDefinition;
use crate::catalog::unknown_fields::FindUnknownFields;
use crate::catalog::{Collection, Decode, JsonDocuments, Schematic, WriteId, versions};
use crate::expr::evaluate::{Edited, Evaluator, Source};
use crate::expr::reflect::{Level, Levels, Reflection};
use crate::value::document::{DocumentId, KeyId};
use crate::value::key::{KeyDescription, KeyEncoding, KeyLayout};
use crate::value::names::CollectionName;
use crate::value::types::{DocumentType, Type};
use crate::{Error, Result};

/// Returns the id after this one, or the first.
pub type NextId = fn(Option<DocumentId>) -> Result<DocumentId>;

/// The types and options of a collection. Its views and constraints may involve others, and belong to the schema.
#[derive(Clone)]
pub struct CollectionDefinition {
    /// The name.
    pub name: CollectionName,
    /// The type of its ids.
    pub layout: KeyLayout,
    /// The name of its serialization format, if it declares one.
    pub format: Option<&'static str>,
    /// The version of its documents.
    pub version: u16,
    /// The key that it is encrypted with.
    pub encryption_key: Option<KeyId>,
    /// The source of new ids.
    pub next_id: NextId,
    /// Whether it has an [id generator](Collection::id_generator), so that a new id ignores the last.
    pub generates_ids: bool,
    /// Finds the natural id in contents, if it has one.
    pub natural_id: Option<Decode>,
    /// Writes its field with `#[generated_id]`, if it has one.
    pub write_id: Option<WriteId>,
    /// Its JSON codec.
    pub json: Option<JsonDocuments>,
    /// The JSON Schema of its contents.
    #[cfg(feature = "schemars")]
    pub json_schema: Option<crate::catalog::Describe>,
    /// Finds unknown fields, if it protects them.
    pub protected_fields: Option<FindUnknownFields>,
    /// Its [full-text index](crate::search).
    pub search: Option<SearchDefinition>,
    /// Its `#[expires]`.
    pub expiry: Option<super::ExpiryDefinition>,
    /// The paths of the former fields that the program erases.
    pub removed: &'static [&'static str],
    document_type: OnceLock<Arc<DocumentType>>,
    pub(super) key: KeyDescription,
    pub(super) source: Arc<Source>,
    decode: Option<Decode>,
    reencode_id: fn(&DocumentId) -> Result<DocumentId>,
}

crate::support::debug_fields!(
    self => CollectionDefinition { name: self.name, version: self.version }
);

/// The functions of a collection's type. As constant data, they cost a program less build time than calls do.
pub(super) struct CollectionFunctions {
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
    reflection: fn() -> Option<&'static Reflection>,
    decode: fn() -> Option<Decode>,
    reencode_id: fn(&DocumentId) -> Result<DocumentId>,
    has_natural_id: fn() -> bool,
    write_id: Option<WriteId>,
    pub define_views: fn(&mut Schematic) -> Result<()>,
}

impl CollectionFunctions {
    pub const fn of<C: Collection>(reflection: fn() -> Option<&'static Reflection>) -> Self {
        Self {
            name: C::collection_name,
            key: KeyDescription::of::<C::PrimaryKey>,
            layout: C::PrimaryKey::layout,
            format: C::format_name,
            version: C::version,
            encryption_key: C::encryption_key,
            next_id: next_id_of::<C>,
            json: C::json_documents,
            #[cfg(feature = "schemars")]
            json_schema: C::contents_schema,
            reflection,
            decode: C::decoder,
            reencode_id: reencode_id::<C::PrimaryKey>,
            has_natural_id: C::has_natural_id,
            write_id: C::WRITE_GENERATED_ID,
            define_views: C::define_views,
        }
    }
}

/// The stored description of a collection, for a program without its type.
#[derive(Clone, Debug)]
pub struct DescribedCollection {
    /// The name.
    pub name: CollectionName,
    /// The type of its ids.
    pub layout: KeyLayout,
    /// The name of its serialization format.
    pub format: Option<&'static str>,
    /// The version of its documents.
    pub version: u16,
    /// Whether its type names an encryption key.
    pub is_encrypted: bool,
}

impl CollectionDefinition {
    pub(super) fn typed(of: &CollectionFunctions, generates_ids: bool) -> Self {
        let (layout, version, json, decode) =
            ((of.layout)(), (of.version)(), (of.json)(), (of.decode)());
        Self {
            name: (of.name)(),
            key: (of.key)(),
            source: source((of.reflection)(), layout.clone(), version, json),
            layout,
            format: (of.format)(),
            version,
            encryption_key: (of.encryption_key)(),
            next_id: of.next_id,
            generates_ids,
            natural_id: decode.filter(|_| (of.has_natural_id)()),
            write_id: of.write_id,
            json,
            #[cfg(feature = "schemars")]
            json_schema: (of.json_schema)(),
            protected_fields: None,
            search: None,
            expiry: None,
            removed: &[],
            document_type: OnceLock::new(),
            decode,
            reencode_id: of.reencode_id,
        }
    }

    pub(super) fn described(described: DescribedCollection) -> Self {
        Self {
            name: described.name,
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
            natural_id: None,
            write_id: None,
            json: None,
            #[cfg(feature = "schemars")]
            json_schema: None,
            protected_fields: None,
            search: None,
            expiry: None,
            removed: &[],
            document_type: OnceLock::new(),
            decode: None,
            reencode_id: |id| Ok(id.clone()),
        }
    }

    /// Returns the description of its documents. The first call runs the program's `Deserialize`.
    pub fn document_type(&self) -> &Arc<DocumentType> {
        self.document_type.get_or_init(|| {
            let removed = self.removed.iter().map(|path| (*path).into()).collect_vec();
            let contents = self.describe(|reflection| reflection.contents.first());
            Arc::new(DocumentType::new(
                self.version,
                contents.unwrap_or_default(),
                removed,
            ))
        })
    }

    /// Returns the description of an earlier version, if the program still has its type.
    pub fn previous_type(&self, version: u16) -> Option<Type> {
        let index = usize::from(version.checked_sub(1)?);
        self.describe(|reflection| {
            reflection
                .previous
                .get(index)
                .filter(|level| level.1.is_some())
        })
    }

    fn describe(
        &self,
        select: impl FnOnce(&'static Reflection) -> Option<&'static Level>,
    ) -> Option<Type> {
        let level = select(self.source.reflection?)?;
        Some(match self.format {
            Some("pot") => Levels(std::slice::from_ref(level))
                .describe_for_opening()
                .clone(),
            _ => Type::Opaque,
        })
    }

    /// Sets the paths of the former fields that the program erases.
    pub(super) fn set_removed(&mut self, paths: &'static [&'static str]) {
        (self.removed, self.document_type) = (paths, OnceLock::new());
    }

    /// Returns contents as the type writes them. Without a type, they stay as they are.
    ///
    /// # Errors
    ///
    /// Those of decoding.
    pub fn reencode(&self, contents: &[u8]) -> Result<Vec<u8>> {
        if let Some(format) = self.source.format() {
            return (format.serialize)(&*(format.deserialize)(contents)?);
        }
        #[cfg(feature = "json")]
        if let Some(json) = self.json {
            return json.reencode(contents);
        }
        Ok(contents.to_vec())
    }

    /// Whether the program can compare the stored names of a document with those that its type writes.
    pub fn has_names(&self) -> bool {
        self.format == Some("pot") && self.source.format().is_some()
    }

    /// Applies an edit to stored contents, outside of the engine. The engine judges what is lost, when the result is saved.
    pub fn keep_edit(&self, stored: &[u8], edited: Edited) -> Vec<u8> {
        let round_trip = |contents: &[u8]| self.reencode(contents);
        let keeper = Keeper::new(self.document_type(), &round_trip);
        keeper.draft(stored, edited)
    }

    /// Returns contents as the engine stores them under `id`: with that id in the field with `#[generated_id]`, if there is one.
    ///
    /// # Errors
    ///
    /// Those of decoding, if there is such a field.
    pub fn with_id(&self, id: &DocumentId, contents: Vec<u8>) -> Result<Vec<u8>> {
        if let Some(write) = self.write_id
            && let Some(edited) = write(id, &contents)?
        {
            return Ok(self.keep_edit(&contents, edited));
        }
        Ok(contents)
    }

    pub(super) fn evaluator(&self) -> Evaluator {
        Evaluator::new(Arc::clone(&self.source))
    }

    /// Fails if `id` or `contents` do not decode. Returns false if the type of the contents is unknown.
    pub(super) fn check_document(&self, id: Option<&DocumentId>, contents: &[u8]) -> Result<bool> {
        id.map(self.reencode_id).transpose()?;
        match (self.decode, self.source.format()) {
            (Some(decode), _) => decode(contents).map(|_| true),
            (None, Some(format)) => (format.deserialize)(contents).map(|_| true),
            (None, None) => Ok(false),
        }
    }
}

#[cfg(feature = "access")]
#[allow(clippy::missing_errors_doc)] // those of decoding
impl CollectionDefinition {
    /// Returns whether the key type encodes an id like this. Some types also read other encodings.
    pub fn is_canonical_id(&self, id: &DocumentId) -> bool {
        (self.reencode_id)(id).is_ok_and(|canonical| canonical == *id)
    }

    /// Returns the key of one field of a rule, at less cost than an evaluator.
    pub fn field_key(
        &self,
        column: &crate::expr::evaluate::Column,
        contents: &[u8],
    ) -> Result<Vec<u8>> {
        self.source.field_key(column, contents)
    }
}

impl Evaluator {
    /// Returns the evaluator of a collection, without a schema.
    pub fn of<C: Collection + 'static>() -> Self {
        Self::new(source(
            C::reflection(),
            C::PrimaryKey::layout(),
            C::version(),
            C::json_documents(),
        ))
    }
}

#[cfg_attr(not(feature = "json"), allow(unused_variables))]
fn source(
    reflection: Option<&'static Reflection>,
    id_layout: KeyLayout,
    version: u16,
    json: Option<JsonDocuments>,
) -> Arc<Source> {
    Arc::new(Source {
        id_column_layout: OnceLock::new(),
        links: OnceLock::new(),
        reflection,
        id_layout,
        version,
        split_version: versions::split,
        is_plain: OnceLock::new(),
        #[cfg(feature = "json")]
        patch: json.map(|json| {
            Box::new(move |contents: &[u8], patch: &[u8]| json.patch(contents, patch)) as _
        }),
        #[cfg(not(feature = "json"))]
        patch: None,
    })
}

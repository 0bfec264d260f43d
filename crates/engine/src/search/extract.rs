//! The extraction of the text and the partition of a document.

use ::bonsaidb_core as core;
#[cfg(feature = "access")]
use bonsaidb_core::internal::catalog::rules::{Rules, partitions::partition_of};
use bonsaidb_core::internal::catalog::search::SearchDefinition;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::expr::evaluate::{Column, Contents, Evaluator};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::serialization::Value;
use bonsaidb_search::{DocumentText, FIELDS_MAX};

use crate::index::Changed;
use crate::{Result, user_code};

/// The longest key of `within`. It must fit into the key of a row.
const PARTITION_BYTES_MAX: usize = bonsaidb_store::KEY_BYTES_MAX / 2;

/// The fields of a definition, bound to their collection.
pub(super) struct Extractor {
    collection: CollectionName,
    evaluator: Evaluator,
    pub fields: Vec<Column>,
    /// `None` also if the type is unknown, whose keys would differ.
    pub within: Option<Column>,
    /// Set if they take the place of `within`.
    #[cfg(feature = "access")]
    pub rules: Option<Rules>,
}

impl Extractor {
    pub fn bind(
        schematic: &Schematic,
        collection: &CollectionName,
        definition: &SearchDefinition,
    ) -> Result<Self> {
        user_code::call("the search index", || {
            let evaluator = schematic.evaluator(collection)?;
            let fields = definition
                .fields
                .iter()
                .map(|field| evaluator.column(&field.path));
            let within = definition
                .within
                .as_ref()
                .map(|path| evaluator.column(path))
                .transpose()?;
            Ok::<_, core::Error>(Self {
                collection: collection.clone(),
                fields: fields.collect::<core::Result<_>>()?,
                within: within.filter(Column::is_key),
                #[cfg(feature = "access")]
                rules: schematic
                    .rules(collection)
                    .filter(|rules| !rules.is_read_by_scope())
                    .cloned(),
                evaluator,
            })
        })
    }

    /// Returns whether the program has the type of the documents. Otherwise it may read other text than the one that does.
    pub fn has_types(&self) -> bool {
        self.evaluator.has_type()
    }

    /// Returns the text of a document, or the reason why it is unreadable; `None` if it is deleted.
    pub fn extract(&self, document: &Changed) -> Option<Result<DocumentText, String>> {
        let id = document.id();
        Some(match document {
            Changed::Deleted(_) => return None,
            Changed::Damaged(_) => Err(display::damaged(&self.collection, id)),
            Changed::Present(document) => {
                user_code::call(display::Document(&self.collection, id), || {
                    self.read(id, &document.contents)
                })
                .map_err(|error| error.to_string())
            }
        })
    }

    fn read(&self, id: &[u8], contents: &[u8]) -> core::Result<DocumentText> {
        let (mut evaluator, mut text) = (self.evaluator.clone(), DocumentText::default());
        let mut row = evaluator.row(id, Contents::Plain(contents));
        for column in &self.fields {
            text.fields.push(texts(row.value(column)?));
        }
        if let Some(column) = &self.within {
            row.key(column, &mut text.partition)?;
        }
        #[cfg(feature = "access")]
        if let Some(rules) = &self.rules {
            text.partition = partition_of(rules, |column| {
                let mut key = Vec::new();
                row.key(column, &mut key).map(|()| key)
            })?;
        }
        for (part, bytes, limit) in [
            ("text", text.bytes(), DocumentText::BYTES_MAX),
            (
                "value of `within`",
                text.partition.len(),
                PARTITION_BYTES_MAX,
            ),
        ] {
            if bytes > limit {
                return Err(core::Error::limit_exceeded(format!(
                    "its {part} has {bytes} bytes, and a search index takes at most {limit}"
                )));
            }
        }
        Ok(text)
    }
}

/// Returns the weight of each field, in percent.
pub(super) fn weights(definition: &SearchDefinition) -> Vec<u32> {
    definition
        .fields
        .iter()
        .take(FIELDS_MAX)
        .map(|field| field.weight_percent)
        .collect()
}

/// Returns the texts in the value of a field: its own, or those of its elements.
pub fn texts(value: Value) -> Vec<String> {
    match value {
        Value::Text(text) => vec![text],
        Value::List(values) => values.into_iter().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

//! Schema inference: the columns of a table and their types, from one pass over all documents of a collection.

use std::collections::HashMap;

use bonsaidb_core::internal::value::json::Json;

use super::column_type::ColumnType;
use super::names::Names;
use super::table::{Column, Record, Role, Table};
use crate::dump::manifest::{Hint, Outline};

/// The limits of the fields that get columns. SQLite allows 2,000 columns.
const FIELDS_MAX: usize = 1_000;
const NAME_BYTES_MAX: usize = 255;

/// The statistics of the documents so far.
pub struct Inference<'a> {
    outline: &'a Outline,
    id: Values,
    id_parts: Vec<Values>,
    fields: Vec<(String, Values)>,
    /// The index of each name in `fields`.
    indexes: HashMap<String, usize>,
    /// The number of documents that are not in the column of whole ones.
    objects: u64,
    whole_documents: Option<ColumnType>,
    has_more_fields: bool,
    has_other_versions: bool,
    has_stored_bytes: bool,
}

/// The statistics of one column.
#[derive(Default)]
struct Values {
    hint: Hint,
    column_type: Option<ColumnType>,
    count: u64,
    equal_to_id: u64,
    has_null: bool,
    has_scalars: bool,
}

impl Values {
    fn new(hint: Hint) -> Self {
        Self {
            hint,
            ..Self::default()
        }
    }

    fn add(&mut self, value: Json<'_>) {
        self.count += 1;
        self.has_scalars |= !value.as_str().starts_with(['"', '[', '{', 'n']);
        match value.as_str() {
            "null" => self.has_null = true,
            _ => widen(&mut self.column_type, value, self.hint),
        }
    }

    fn column_type(&self) -> ColumnType {
        self.column_type.unwrap_or(ColumnType::expected(self.hint))
    }
}

fn widen(column_type: &mut Option<ColumnType>, value: Json<'_>, hint: Hint) {
    if *column_type != Some(ColumnType::Json) {
        let (needed, _) = ColumnType::classify(value, hint);
        *column_type = Some(needed.union(column_type.unwrap_or(needed)));
    }
}

impl<'a> Inference<'a> {
    pub fn new(outline: &'a Outline) -> Self {
        let mut inference = Self {
            outline,
            id: Values::new(outline.id),
            id_parts: outline
                .id_parts
                .iter()
                .map(|(_, hint)| Values::new(*hint))
                .collect(),
            fields: Vec::new(),
            indexes: HashMap::new(),
            objects: 0,
            whole_documents: None,
            has_more_fields: false,
            has_other_versions: false,
            has_stored_bytes: false,
        };
        for field in &outline.fields {
            inference.field(&field.name, field.hint);
        }
        inference
    }

    pub fn add(&mut self, record: &Record<'_>) {
        self.id.add(record.id);
        for (values, part) in self.id_parts.iter_mut().zip(&record.id_parts) {
            values.add(*part);
        }
        self.objects += u64::from(record.whole_document().is_none());
        for (name, value) in record.fields.iter().flatten() {
            if let Some(values) = self.field(name, Hint::Other) {
                values.add(*value);
                values.equal_to_id += u64::from(value.as_str() == record.id.as_str());
            }
        }
        if let Some(document) = record.whole_document() {
            widen(&mut self.whole_documents, document, Hint::Other);
        }
        self.has_other_versions |= record
            .envelope
            .version
            .is_some_and(|version| version.as_str().parse() != Ok(self.outline.version));
        self.has_stored_bytes |= record.envelope.stored.is_some();
    }

    /// Returns the statistics of a field, unless it gets no column.
    fn field(&mut self, name: &str, hint: Hint) -> Option<&mut Values> {
        let index = self.indexes.get(name).copied().unwrap_or(self.fields.len());
        if index == FIELDS_MAX || name.len() > NAME_BYTES_MAX {
            self.has_more_fields = true;
            return None;
        }
        if index == self.fields.len() {
            self.indexes.insert(name.to_owned(), index);
            self.fields.push((name.to_owned(), Values::new(hint)));
        }
        Some(&mut self.fields[index].1)
    }

    /// Returns the table. If the format stores its definition, each field of a composite id gets a column.
    pub fn table(&self, stores_definition: bool) -> Table {
        // Fields have the first choice of names.
        let mut names = Names::default();
        let mut column = |name: &str, column_type, role| Column {
            name: names.take(name),
            has_scalars: false,
            column_type,
            role,
        };
        // CSV cannot say that the id is also a field, so the type must.
        let is_declared =
            |name: &String| self.outline.fields.iter().any(|field| field.name == *name);
        let id_field = self
            .id_field()
            .filter(|name| stores_definition || is_declared(name));
        let mut has_absent_fields = false;
        let mut columns = Vec::new();
        for (name, values) in &self.fields {
            let is_sparse = values.count < self.objects;
            has_absent_fields |= is_sparse && values.has_null;
            let role = if id_field == Some(name) {
                Role::IdAndField
            } else if is_sparse && !values.has_null {
                Role::SparseField
            } else {
                Role::Field
            };
            columns.push(Column {
                has_scalars: values.has_scalars,
                ..column(name, values.column_type(), role(name.clone()))
            });
        }
        if id_field.is_none() {
            let ids = self.id_columns(stores_definition).into_iter();
            columns.splice(
                ..0,
                ids.map(|(name, values, role)| column(&name, values.column_type(), role)),
            );
        }
        let has_versions =
            self.has_other_versions || (!stores_definition && self.outline.version > 1);
        for (name, column_type, role) in [
            ("_doc", self.whole_documents, Role::Document),
            (
                "_more",
                self.has_more_fields.then_some(ColumnType::Json),
                Role::MoreFields,
            ),
            (
                "_absent",
                has_absent_fields.then_some(ColumnType::Json),
                Role::Absent,
            ),
            (
                "_version",
                has_versions.then_some(ColumnType::Integer),
                Role::Version,
            ),
            (
                "_stored",
                self.has_stored_bytes.then_some(ColumnType::Bytes),
                Role::Stored,
            ),
        ] {
            columns.extend(column_type.map(|column_type| column(name, column_type, role)));
        }
        Table {
            collection: self.outline.name.clone(),
            version: self.outline.version,
            id_counter: self.outline.id_counter.clone(),
            columns,
        }
    }

    /// Returns the field that is the id of every document: the natural id, or one that is named `id`.
    fn id_field(&self) -> Option<&String> {
        let natural = self.outline.fields.iter().find(|field| field.is_natural_id);
        let wanted = natural
            .map(|field| &*field.name)
            .or((self.id.count > 0).then_some("id"))?;
        let (name, values) = &self.fields[*self.indexes.get(wanted)?];
        (values.equal_to_id == self.id.count).then_some(name)
    }

    fn id_columns(&self, stores_definition: bool) -> Vec<(String, &Values, Role)> {
        let is_taken = self
            .fields
            .iter()
            .any(|(name, _)| name.eq_ignore_ascii_case("id"));
        let id = if is_taken { "_id" } else { "id" };
        // SQLite would assign a number to a `NULL` in a primary key of one integer.
        if !stores_definition || self.id_parts.len() < 2 || self.id_parts[0].count < self.id.count {
            return vec![(id.to_owned(), &self.id, Role::Id)];
        }
        let parts = self.outline.id_parts.iter().zip(&self.id_parts).enumerate();
        let columns = parts.map(|(index, ((name, _), values))| {
            let suffix = name.clone().unwrap_or_else(|| index.to_string());
            (format!("{id}_{suffix}"), values, Role::IdPart(name.clone()))
        });
        columns.collect()
    }
}

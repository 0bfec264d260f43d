//! [`Destination`]: the collection that an import writes to, and its implementation for a program that has the types.

use bonsaidb_core as core;
use bonsaidb_core::connection::{AccessPolicy, Range, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::page::Selection;
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::{PAGE_BYTES, Request, Service};
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::schema::{CollectionName, Qualified, Schematic};

use super::batch::Batch;
use super::checkpoint::Checkpoints;
use super::commit::{Commit, Committer, Outcome};
use super::convert::{Converted, Mapping, Types};
use super::references::{self, Checked};
use crate::{Error, Result};

/// A collection in this process or on a server.
pub(super) trait Destination: Sync {
    type Prepared: Send;

    fn checkpoints(&self, name: &str) -> Result<Option<Checkpoints>>;

    /// Fails if the documents must keep their ids.
    fn check_renumber(&self) -> Result<()>;

    /// Does the work that can overlap with the previous commit.
    fn prepare(&self, mapping: &Mapping, batch: Batch) -> Self::Prepared;

    fn store(&self, prepared: &Self::Prepared, commit: Commit) -> Result<Outcome>;

    /// Makes new ids follow this one, which is JSON.
    fn raise_id_counter(&self, id: &str) -> Result<()>;

    /// Checks the references of some documents after an id.
    fn check_page(&self, after: Option<DocumentId>) -> Result<Checked>;

    /// Checks the references of all documents.
    fn check_references(&self) -> Result<()> {
        let mut after = None;
        loop {
            match self.check_page(after)? {
                Checked::UpTo(last) => after = Some(last),
                Checked::All => return Ok(()),
                Checked::Dangling(broken) => return Err(Error::Dangling(broken)),
            }
        }
    }
}

/// A collection whose types this program has.
pub(super) struct Typed<'a> {
    database: &'a dyn Service,
    schematic: &'a Schematic,
    name: &'a CollectionName,
    types: Types<'a>,
    defers_indexes: bool,
}

impl<'a> Typed<'a> {
    /// Finds a collection. The authority `private` is optional.
    pub fn find(
        database: &'a dyn Service,
        schematic: &'a Schematic,
        collection: &str,
    ) -> Result<Self> {
        let private = CollectionName::private(collection.to_owned());
        let name = schematic
            .collections()
            .find(|name| name.to_string() == collection || **name == private);
        let name = name.ok_or(core::Error::CollectionNotFound)?;
        let types = Types::of(schematic, name).ok_or(core::Error::CollectionNotFound)?;
        Ok(Self {
            database,
            schematic,
            name,
            types,
            defers_indexes: false,
        })
    }

    /// Prepares for rows of this program, which ends with [`update_indexes`](Self::update_indexes). Their conversion needs no
    /// bound. The indexes of an empty collection are built only then, by one sort, unless it also has a search index.
    pub fn in_process(mut self) -> Self {
        let first =
            Selection::documents(self.name, Range::default(), Sort::Ascending, Some(1), false);
        let first = self
            .database
            .scan(first, PAGE_BYTES)
            .and_then(|mut pages| pages.next_page());
        self.defers_indexes = self.schematic.search_definition(self.name).is_none()
            && first.is_ok_and(|page| page.is_none_or(|page| page.documents.is_empty()));
        self.types.is_trusted = true;
        self
    }

    /// Updates the lazy indexes that the session may query, and returns a sentence for each failure.
    pub fn update_indexes(&self) -> Vec<String> {
        let failures = self
            .schematic
            .views_in_collection(self.name)
            .filter_map(|view| {
                let query = ViewQuery::new(&view.view_name(), None, AccessPolicy::UpdateBefore);
                match self.database.call(Request::Select(query.select(
                    Sort::Ascending,
                    Some(1),
                    false,
                ))) {
                    Ok(_) | Err(core::Error::PermissionDenied(_)) => None,
                    Err(error) => Some(format!(
                        "index `{}` is not up to date: {error}",
                        view.view_name()
                    )),
                }
            });
        failures.collect()
    }
}

impl Destination for Typed<'_> {
    type Prepared = Converted;

    fn checkpoints(&self, name: &str) -> Result<Option<Checkpoints>> {
        let Some(mut checkpoints) = Checkpoints::read(self.database, self.name, name)? else {
            return Ok(None);
        };
        let latest_first = self.schematic.renames().iter().rev();
        for rename in latest_first.filter(|rename| rename.new == *self.name) {
            checkpoints.inherit(self.database, self.name, &rename.former)?;
        }
        Ok(Some(checkpoints))
    }

    fn check_renumber(&self) -> Result<()> {
        Ok(references::check_renumber(self.schematic, self.name)?)
    }

    fn prepare(&self, mapping: &Mapping, batch: Batch) -> Converted {
        Converted::new(self.types, mapping, &batch)
    }

    fn store(&self, converted: &Converted, commit: Commit) -> Result<Outcome> {
        Ok(Committer {
            database: self.database,
            collection: self.name,
            schematic: self.schematic,
            contents: &converted.contents,
            defers_indexes: self.defers_indexes,
            commit,
        }
        .store(converted))
    }

    fn raise_id_counter(&self, id: &str) -> Result<()> {
        // The collection cannot assign an id of another type.
        if let Ok(id) = self.types.encode_id(Json::parse(id.as_bytes())?) {
            self.database.call(Request::Write(Write {
                id_counters: vec![(self.name.clone(), id[..].try_into()?)],
                ..Write::default()
            }))?;
        }
        Ok(())
    }

    fn check_page(&self, after: Option<DocumentId>) -> Result<Checked> {
        Ok(references::check_page(
            self.database,
            self.schematic,
            self.name,
            after.as_ref(),
        )?)
    }
}

//! [`Caller`]: the check of one caller's queries, writes and answers in one collection.

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::catalog::{CallerTypes, Schematic, Serialized, versions};
use bonsaidb_core::internal::expr::syntax::{Filter, Join, Order, Segment, Test};
use bonsaidb_core::internal::request::query::include::Include;
use bonsaidb_core::internal::request::query::{
    Aggregate, Aggregation, Projection, Query, Readability, ViewQuery,
};
use bonsaidb_core::internal::request::write::{Modification, Mutation, Target, UpsertCommand};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::{self as core, NewerDocument};
use bonsaidb_store::Read;

use crate::context::Context;
use crate::documents::Collection;
use crate::mismatch::{Cause, Mismatch, Use, Verdict};
use crate::{Error, Result, user_code};

const REMEDY: &str = "update the older of the two programs (in a cluster, on every node)";

/// A caller, as far as its type of one collection differs from the other types of that collection.
#[derive(Debug)]
pub(crate) struct Caller {
    pub collection: CollectionName,
    /// The version of the caller's type, and that of this program's.
    versions: [u16; 2],
    /// Whether the caller's type is neither unknown nor this program's.
    pub is_foreign: bool,
    /// The differences to the caller's type.
    theirs: Option<Arc<Mismatch>>,
    /// The same for the types with which it reads earlier versions.
    previous: Vec<Arc<Mismatch>>,
    /// The differences to this program's type, which evaluates the requests of all callers.
    own: Option<Arc<Mismatch>>,
}

impl Caller {
    /// Compares the types. Fails if the caller would misread the ids.
    pub fn new(
        context: &Context,
        types: Option<&CallerTypes>,
        name: &CollectionName,
        reader: &dyn Read,
    ) -> Result<Self> {
        Self::of(context, types, context.collection(name)?, reader)
    }

    pub fn of(
        context: &Context,
        types: Option<&CallerTypes>,
        collection: &Collection,
        reader: &dyn Read,
    ) -> Result<Self> {
        let name = &collection.name;
        let (ty, recorded) = (
            &collection.document_type,
            collection.recorded_types(reader)?,
        );
        let own = context.mismatches.get(ty, ty, &recorded);
        let known = types.map_or(Some(ty), |types| types.collections.get(name));
        let previous = types.and_then(|types| types.previous.get(name));
        let previous = previous
            .into_iter()
            .flat_map(|all| all.range(..=ty.version));
        let this = Self {
            collection: name.clone(),
            versions: [known.unwrap_or(ty).version, ty.version],
            is_foreign: known.is_some_and(|known| known.fingerprint() != ty.fingerprint()),
            theirs: match known {
                Some(known) if Arc::ptr_eq(known, ty) => own.clone(),
                _ => known.and_then(|known| context.mismatches.get(known, ty, &recorded)),
            },
            previous: previous
                .filter_map(|(_, previous)| context.mismatches.get(previous, ty, &recorded))
                .collect_vec(),
            own,
        };
        let layout = &context.schematic.collection(name)?.layout;
        match types.and_then(|types| types.ids.get(name)) {
            Some(ids) if !layout.reads(ids) && !ids.reads(layout) => Err(this.refusal(&format!(
                "the ids of `{name}` are `{layout}` in the program that has the database, and \
                 `{ids}` in this one"
            ))),
            _ => Ok(this),
        }
    }

    pub fn check_query(&self, query: &Query, schematic: &Schematic) -> Result<()> {
        self.check_selected(&query.filter, &query.order)?;
        let search = query.search.as_ref();
        if let Some(search) = search.and_then(|_| schematic.search_definition(&self.collection)) {
            let paths = search.fields.iter().map(|field| &field.path);
            for path in paths.chain(&search.within) {
                self.check_path(path, Use::Value)?;
            }
        }
        Ok(())
    }

    fn check_selected(&self, filter: &Filter, order: &[Order]) -> Result<()> {
        self.check_filter(filter)?;
        order
            .iter()
            .try_for_each(|key| self.check_path(&key.path, Use::Order))
    }

    /// Checks what a join reads of this collection. A value of a target may be sorted by.
    pub fn check_join(&self, join: Join<'_>) -> Result<()> {
        match join {
            Join::Documents(_) => Ok(()),
            Join::Target(_, path, None) => self.check_path(path, Use::Order),
            Join::Target(_, path, Some(test)) => {
                self.check_filter(&Filter::Field(path.to_vec(), test.clone()))
            }
            Join::Referrers(referrers, aggregate) => {
                self.check_path(&referrers.field, Use::Value)?;
                self.check_selected(&referrers.filter, &referrers.order)?;
                aggregate.map_or(Ok(()), |aggregate| self.check_aggregate(aggregate))
            }
        }
    }

    pub fn check_filter(&self, filter: &Filter) -> Result<()> {
        if !self.is_foreign && self.own.is_none() {
            return Ok(());
        }
        filter.check()?;
        if has_fields(filter) {
            self.check_version()?;
        }
        self.check(&|mismatch| mismatch.check_filter(filter))
    }

    pub fn check_path(&self, path: &[Segment], used: Use) -> Result<()> {
        if !is_id(path) {
            self.check_version()?;
        }
        self.check(&|mismatch| mismatch.check_path(path, used))
    }

    pub fn check_projection(&self, projection: &Projection) -> Result<()> {
        match projection {
            Projection::Documents | Projection::Headers => Ok(()),
            Projection::Fields(paths) => {
                (paths.iter()).try_for_each(|path| self.check_path(path, Use::Value))
            }
            Projection::Including(paths, includes) => {
                let fields = includes
                    .iter()
                    .map(|(Include::Targets(path, _) | Include::Referrers(path, _))| path);
                let mut all = paths.iter().chain(fields.filter(|path| !path.is_empty()));
                all.try_for_each(|path| self.check_path(path, Use::Value))
            }
            Projection::Group(aggregation) => self.check_aggregation(aggregation),
        }
    }

    pub fn check_aggregation(&self, aggregation: &Aggregation) -> Result<()> {
        for path in &aggregation.group_by {
            self.check_path(path, Use::Value)?;
        }
        if let Some(selection) = &aggregation.selection {
            self.check_selected(&selection.having, &selection.order)?;
        }
        aggregation
            .aggregates
            .iter()
            .try_for_each(|one| self.check_aggregate(one))
    }

    fn check_aggregate(&self, aggregate: &Aggregate) -> Result<()> {
        match aggregate {
            Aggregate::Min(path) | Aggregate::Max(path) => self.check_path(path, Use::Order),
            other => other
                .path()
                .map_or(Ok(()), |path| self.check_path(path, Use::Value)),
        }
    }

    /// Checks a view query. `types` are those of the caller, if the query or its answer has keys.
    pub fn check_view(
        &self,
        query: &ViewQuery,
        types: Option<&CallerTypes>,
        schematic: &Schematic,
    ) -> Result<()> {
        let (name, view) = (&query.view, schematic.view_by_name(&query.view)?);
        self.check_version()?;
        if let Some(keys) = types.and_then(|types| types.keys.get(name))
            && schematic.caller_types().keys.get(name) != Some(keys)
        {
            return Err(self.refusal(&format!(
                "the keys of `{name}` are `{}` in the program that has the database, and of \
                 another type in this one",
                view.key_layout()
            )));
        }
        self.check_index(view)
    }

    /// Checks the fields that a view reads.
    pub fn check_index(&self, view: &dyn Serialized) -> Result<()> {
        let Some(index) = view.index_definition() else {
            return self.check(&Mismatch::check_custom_view);
        };
        let columns = index.columns.iter().map(|column| &column.path);
        let reduced = index.reductions.iter().map(|reduction| &reduction.path);
        for path in columns.chain(reduced.filter(|path| !path.is_empty())) {
            self.check_path(path, Use::Value)?;
        }
        (index.condition.iter()).try_for_each(|condition| self.check_filter(condition))
    }

    pub fn check_modification(&self, change: &Modification, schematic: &Schematic) -> Result<()> {
        match &change.target {
            Target::Id(_) => {}
            Target::Ids(_, filter) => self.check_filter(filter)?,
            Target::Query(query) => self.check_query(query, schematic)?,
        }
        let Mutation::Update(update) = &change.mutation else {
            return Ok(());
        };
        self.check_version()?;
        self.check(&|mismatch| mismatch.check_update(update))
    }

    /// Checks the fields by which an upsert finds its document.
    pub fn check_upsert(&self, upsert: &UpsertCommand, schematic: &Schematic) -> Result<()> {
        if upsert.by.is_empty() {
            return Ok(());
        }
        let find = || upsert.index(schematic, &self.collection);
        self.check_index(user_code::call("binding an upsert", find)?.0)
    }

    /// Fails if this program would miss a value in the contents of a whole write.
    pub fn check_written(&self, contents: &[u8]) -> Result<()> {
        let checked = self.theirs.as_ref().map(|one| one.check_written(contents));
        (checked.unwrap_or(Ok(()))).map_err(|cause| self.refusal_for(&cause, None))
    }

    /// Whether the documents that the caller reads must be checked.
    pub fn may_miss_fields(&self) -> bool {
        self.readers().next().is_some()
    }

    fn readers(&self) -> impl Iterator<Item = &Arc<Mismatch>> {
        let all = self.theirs.iter().chain(&self.previous);
        all.filter(|mismatch| mismatch.may_miss_fields)
    }

    /// Fails if the caller would miss a value in a document. The error names no document: the session may not be allowed to get it.
    pub fn check_read<'a>(
        &self,
        documents: impl IntoIterator<Item = &'a OwnedDocument>,
    ) -> Result<()> {
        if !self.may_miss_fields() {
            return Ok(());
        }
        let checked = documents.into_iter().try_for_each(|document| {
            (self.readers()).try_for_each(|one| one.check_read(&document.contents))
        });
        checked.map_err(|cause| self.refusal_for(&cause, None))
    }

    /// Fails if the caller could not read a document that its write returns.
    pub fn check_answer(&self, id: &DocumentId, contents: &[u8]) -> Result<()> {
        let mut all = self.theirs.iter().chain(&self.previous);
        if self.theirs.is_none() && self.previous.is_empty() {
            return Ok(());
        }
        let stored_version = versions::split(contents).0;
        if stored_version > self.versions[0] {
            return Err(newer(NewerDocument {
                id: Some(id.clone()),
                stored_version,
                ..self.details()
            }));
        }
        let checked = all.try_for_each(|one| one.check_answer(contents));
        checked.map_err(|cause| self.refusal_for(&cause, Some(id)))
    }

    /// Returns the test of the documents that this program may decode, and the caller not. One in which the caller would miss a
    /// value passes, and is [refused](Self::check_read).
    pub fn into_readability(self) -> Option<Readability> {
        let may_fail = self.is_foreign && (self.theirs.is_some() || !self.previous.is_empty());
        may_fail.then(|| {
            Readability(Arc::new(move |document| {
                match self.check_read([document]) {
                    Ok(()) => Ok(self.check_answer(&document.header.id, &document.contents)?),
                    Err(_) => Ok(()),
                }
            }))
        })
    }

    /// With another version, a field may have another meaning. This program's own requests check the version of each document.
    fn check_version(&self) -> Result<()> {
        let ([theirs, own], name) = (self.versions, &self.collection);
        if theirs == own {
            return Ok(());
        }
        Err(self.refusal(&format!(
            "the request depends on fields of `{name}`, which has version {own} in the program \
             that has the database, and version {theirs} in this one"
        )))
    }

    fn check(&self, check: &dyn Fn(&Mismatch) -> Verdict) -> Result<()> {
        let theirs = self.theirs.iter().filter(|_| self.is_foreign);
        let checked = theirs.chain(&self.own).try_for_each(|one| check(one));
        checked.map_err(|cause| self.refusal_for(&cause, None))
    }

    #[cold]
    fn refusal_for(&self, Cause { field, text }: &Cause, id: Option<&DocumentId>) -> Error {
        let subject = match &**field {
            "" => String::new(),
            field => format!("`{field}` of "),
        };
        newer(NewerDocument {
            id: id.cloned(),
            unknown_fields: vec![field.clone()],
            reason: Some(format!(
                "the request depends on {subject}`{}`, which {text}: {REMEDY}",
                self.collection
            )),
            ..self.details()
        })
    }

    #[cold]
    fn refusal(&self, text: &str) -> Error {
        newer(NewerDocument {
            reason: Some(format!("{text}: {REMEDY}")),
            ..self.details()
        })
    }

    fn details(&self) -> NewerDocument {
        NewerDocument {
            collection: self.collection.clone(),
            id: None,
            stored_version: self.versions[1],
            known_version: self.versions[0],
            unknown_fields: Vec::new(),
            reason: None,
        }
    }
}

fn newer(details: NewerDocument) -> Error {
    core::Error::NewerDocument(Box::new(details)).into()
}

fn is_id(path: &[Segment]) -> bool {
    path.first() == Some(&Segment::Id)
}

/// Whether a filter tests anything but the id.
fn has_fields(filter: &Filter) -> bool {
    match filter {
        Filter::And(all) | Filter::Or(all) => all.iter().any(has_fields),
        Filter::Not(inner) => has_fields(inner),
        Filter::Field(path, Test::CompareField(_, other)) => !is_id(path) || !is_id(other),
        Filter::Field(path, _) => !is_id(path),
        _ => false,
    }
}

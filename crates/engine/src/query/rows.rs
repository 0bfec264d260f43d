//! The evaluation of one document: the scan budget, expiry, the residual filter, and the extraction of its sort key and fields.

use std::fmt::{self, Display};
use std::sync::Arc;

use ::bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, Header, OwnedDocument};
use bonsaidb_core::find::SortMethod;
use bonsaidb_core::internal::error::display;
use bonsaidb_core::internal::expr::evaluate::{
    Column, Contents, Evaluator, Numeric, Row, bytes_of,
};
use bonsaidb_core::internal::request::page::DamagedDocument;
use bonsaidb_core::internal::request::query::Readability;
use bonsaidb_core::serialization::Value;
use bonsaidb_pot::Dictionary;

use super::access_path::Conjuncts;
use super::plan::uncovered;
use super::prepared::Execution;
use super::suggest::suggestion;
use crate::documents::{describe_damage, packed};
use crate::{Error, Result, user_code};

/// The evaluation steps that each row of a scan budget allows, and the fewest rows that count.
pub const STEPS_PER_ROW: u64 = 256;
pub const STEP_ROWS_MIN: u64 = 100_000;
/// The size of the fields of one document beyond which no further one is extracted.
const EXTRACTED_BYTES_MAX: usize = 64 << 20;
/// The size of a score. It follows the id in the records of a search.
pub(super) const SCORE_BYTES: usize = size_of::<f32>();
/// The most skipped documents that a page lists.
const LISTED_MAX: usize = 1_000;

/// The work of an execution so far.
#[derive(Clone, Copy, Default)]
pub(super) struct Counters {
    pub entries: u64,
    pub documents: u64,
    /// The evaluator's steps, if the query has a scan budget.
    pub steps: u64,
    pub sort: SortMethod,
    pub has_spilled_groups: bool,
    /// Whether the scan budget has stopped it.
    pub is_over_budget: bool,
    /// Whether it has changed to the fallback of its plan.
    pub has_fallen_back: bool,
}

/// The parts of a matching document that the caller needs.
#[derive(Clone, Copy, Default)]
pub(super) struct Wanted<'a> {
    pub sort_key: bool,
    pub keys: &'a [Column],
    pub values: &'a [Column],
    pub numbers: &'a [Column],
    pub document: Option<DocumentPart>,
}

/// The part of a document that is copied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DocumentPart {
    /// The id, with a placeholder for the revision. That of a small document would cost a hash.
    Id,
    Header,
    Whole,
}

/// The [wanted](Wanted) parts of the current document.
#[derive(Default)]
pub(super) struct Extracted {
    pub sort_key: Vec<u8>,
    /// The sort key from which on the caller needs no documents.
    pub cutoff: Option<Vec<u8>>,
    pub keys: Vec<Vec<u8>>,
    pub values: Vec<Value>,
    pub numbers: Vec<Option<Numeric>>,
    pub document: Option<OwnedDocument>,
    /// The bytes of its score, if the query is a search.
    pub score: [u8; SCORE_BYTES],
}

/// A document to evaluate.
#[derive(Clone, Copy)]
pub(super) enum Stored<'a> {
    Row(&'a [u8]),
    Overlay(&'a OwnedDocument),
}

pub(super) struct RowReader {
    evaluator: Evaluator,
    /// Loaded for the first document that is evaluated.
    names: Option<Arc<Dictionary>>,
    /// The contents of a compressed or long document.
    buffer: Vec<u8>,
    /// The conjuncts that need no test. `None` after a sort, whose documents have matched and were counted.
    pub covered: Option<Conjuncts>,
    pub extracted: Extracted,
    pub counters: Counters,
    /// The unreadable documents since the last page.
    pub skipped: Vec<DamagedDocument>,
}

impl Counters {
    /// Returns the part of the scan budget that is spent.
    pub fn spent(&self) -> u64 {
        self.entries
            .max(self.documents)
            .max(self.steps / STEPS_PER_ROW)
    }

    /// Returns the number of entries that the next batch may have, at least 1.
    pub fn entries_left(&mut self, execution: &Execution<'_>) -> Result<u64> {
        execution.context.check_open()?;
        match execution
            .bound
            .query
            .scan_budget
            .unwrap_or(u64::MAX)
            .checked_sub(self.entries)
        {
            Some(left) => Ok(left.saturating_add(1)),
            None => Err(self.over_budget(execution, "reads more index entries")),
        }
    }

    #[cold]
    pub fn over_budget(&mut self, execution: &Execution<'_>, excess: &str) -> Error {
        self.is_over_budget = true;
        let query = &execution.bound.query;
        let (collection, budget) = (&query.collection, query.scan_budget.unwrap_or_default());
        if query.search.is_some() {
            return core::Error::limit_exceeded(format!(
                "the search of `{collection}` {excess} than its scan budget of {budget} allows: \
                 add words, lengthen prefixes, ask for fewer hits, or raise the budget"
            ))
            .into();
        }
        let remedy = match suggestion(execution.bound, &execution.context.schematic) {
            Some(line) => format!("add `{line}`"),
            None => "read it in pages".to_owned(),
        };
        let text = format!(
            "the query of `{collection}` {excess} than its scan budget of {budget} allows: \
             {remedy}, narrow the filter, or raise the budget"
        );
        core::Error::limit_exceeded(text).into()
    }
}

impl Wanted<'_> {
    /// Whether it takes the document to get these parts.
    pub const fn needs_document(&self) -> bool {
        self.sort_key || self.has_columns() || self.document.is_some()
    }

    const fn has_columns(&self) -> bool {
        !self.keys.is_empty() || !self.values.is_empty() || !self.numbers.is_empty()
    }
}

impl Extracted {
    /// Appends the id to the sort fields. Returns false if the row lies before the page token or beyond the cutoff.
    #[inline]
    fn finish_sort_key(&mut self, execution: &Execution<'_>, id: &[u8]) -> bool {
        let key = &mut self.sort_key;
        if self.cutoff.as_ref().is_some_and(|cutoff| *key >= *cutoff) {
            return false;
        }
        execution.bound.order.append_id(id, key);
        execution.is_after_token(key)
    }

    /// Returns false if the sort key excludes the row. It stays out of the loop over rejected rows.
    #[inline(never)]
    fn fill(
        &mut self,
        execution: &Execution<'_>,
        id: &[u8],
        row: &mut Row<'_>,
        wanted: &Wanted<'_>,
    ) -> core::Result<bool> {
        let mut bytes = 0;
        if wanted.sort_key {
            let (order, key) = (&execution.bound.order, &mut self.sort_key);
            key.clear();
            for field in &order.fields {
                check_size(key.len())?;
                field.append_row(row, key)?;
            }
            if !self.finish_sort_key(execution, id) {
                return Ok(false);
            }
        }
        if self.keys.len() != wanted.keys.len() {
            self.keys.resize_with(wanted.keys.len(), Vec::new);
        }
        for (column, key) in wanted.keys.iter().zip(&mut self.keys) {
            key.clear();
            check_size(bytes)?;
            row.key(column, key)?;
            bytes += key.len();
        }
        self.values.clear();
        for column in wanted.values {
            bytes += self.values.last().map_or(0, bytes_of);
            check_size(bytes)?;
            self.values.push(row.value(column)?);
        }
        self.numbers.clear();
        for column in wanted.numbers {
            self.numbers.push(row.number(column)?);
        }
        Ok(true)
    }
}

impl RowReader {
    pub fn new(execution: &Execution<'_>) -> Self {
        Self {
            evaluator: execution.bound.evaluator.clone(),
            names: None,
            buffer: Vec::new(),
            covered: Some(execution.plan.covered),
            extracted: Extracted::default(),
            counters: Counters::default(),
            skipped: Vec::new(),
        }
    }

    /// Whether [`read`](Self::read) may reject a document.
    pub fn may_reject(&self, execution: &Execution<'_>) -> bool {
        self.has_residual(execution)
            || (self.covered.is_some()
                && (execution.bound.query.skip_unreadable || execution.expired.is_some()))
    }

    #[inline]
    fn has_residual(&self, execution: &Execution<'_>) -> bool {
        let count = execution.bound.conjuncts().len();
        self.covered
            .is_some_and(|covered| (covered.trailing_ones() as usize) < count)
    }

    /// Returns whether a document is part of the result, and if so extracts its parts.
    #[allow(clippy::inline_always)] // A scan calls it for each row.
    #[inline(always)]
    pub fn read(
        &mut self,
        execution: &Execution<'_>,
        id: &[u8],
        stored: Result<Stored<'_>, bonsaidb_store::Error>,
        wanted: &Wanted<'_>,
    ) -> Result<bool> {
        if self.covered.is_some() {
            self.charge(execution)?;
            if let Some(expired) = execution.expired
                && !matches!(
                    stored,
                    Ok(Stored::Overlay(_)) | Err(bonsaidb_store::Error::DamagedPage { .. })
                )
                && expired.contains(&execution.sources.documents, id)?
            {
                return Ok(false);
            }
        }
        let stored = match stored {
            Ok(stored) => stored,
            Err(error) => return self.skip(execution, id, error.into()),
        };
        if self.has_residual(execution)
            || wanted.has_columns()
            || wanted.sort_key
                && (!execution.bound.order.fields.is_empty()
                    || execution.bound.query.skip_unreadable)
        {
            match self.evaluate(execution, id, stored, wanted) {
                Ok(true) => {}
                Ok(false) => return Ok(false),
                Err(error) => return self.skip(execution, id, error),
            }
        } else if wanted.sort_key {
            self.extracted.sort_key.clear();
            if !self.extracted.finish_sort_key(execution, id) {
                return Ok(false);
            }
        }
        if let Some(readability) = &execution.bound.query.readability
            && self.covered.is_some()
            && let Err(error) = check_readable(execution, id, stored, readability)
        {
            return self.skip(execution, id, error);
        }
        if let Some(part) = wanted.document
            && let Err(error) = self.copy(execution, id, stored, part)
        {
            return self.skip(execution, id, error);
        }
        Ok(true)
    }

    #[inline]
    fn charge(&mut self, execution: &Execution<'_>) -> Result<()> {
        if let Some(budget) = execution.bound.query.scan_budget {
            self.counters.steps = self.evaluator.steps();
            if self.counters.documents >= budget {
                return Err(self.counters.over_budget(execution, "reads more documents"));
            } else if self.evaluator.steps() / STEPS_PER_ROW > budget.max(STEP_ROWS_MIN) {
                return Err(self
                    .counters
                    .over_budget(execution, "evaluates more conditions"));
            }
        }
        self.counters.documents += 1;
        if self.counters.documents.is_multiple_of(1_024) {
            execution.context.check_open()?;
        }
        Ok(())
    }

    #[inline(never)]
    fn copy(
        &mut self,
        execution: &Execution<'_>,
        id: &[u8],
        stored: Stored<'_>,
        part: DocumentPart,
    ) -> Result<()> {
        let document = document(execution, id, stored, part)?;
        if part == DocumentPart::Whole
            && execution.bound.query.skip_unreadable
            && self.covered.is_some()
        {
            // Otherwise a document that the caller cannot decode would count towards the limit.
            let (schematic, name) = (&execution.context.schematic, &execution.collection.name);
            user_code::call(Label(execution, id), || {
                schematic.check_document(name, Some(&document.header.id), &document.contents)
            })?;
        }
        self.extracted.document = Some(document);
        Ok(())
    }

    #[allow(clippy::inline_always)] // A scan calls it for each row.
    #[inline(always)]
    fn evaluate(
        &mut self,
        execution: &Execution<'_>,
        id: &[u8],
        stored: Stored<'_>,
        wanted: &Wanted<'_>,
    ) -> Result<bool> {
        let (bound, extracted) = (execution.bound, &mut self.extracted);
        let names = match &mut self.names {
            Some(names) => names,
            none => none.insert(
                execution
                    .collection
                    .packing
                    .names
                    .covering(&execution.sources.documents)?,
            ),
        };
        let contents = match stored {
            Stored::Row(row) => packed::contents(
                &execution.sources.documents,
                &execution.collection.packing,
                names,
                (id, row),
                &mut self.buffer,
            )?,
            Stored::Overlay(document) => Contents::Plain(&document.contents),
        };
        user_code::call(Label(execution, id), || {
            let mut row = self
                .evaluator
                .row(id, contents)
                .with_related(Some(execution));
            match self.covered {
                Some(0) if !bound.conjuncts().is_empty() && !row.matches(&bound.predicate)? => {
                    return Ok(false);
                }
                Some(0) | None => {}
                Some(covered) => {
                    for conjunct in uncovered(bound, covered) {
                        if !row.matches(conjunct)? {
                            return Ok(false);
                        }
                    }
                }
            }
            extracted.fill(execution, id, &mut row, wanted)
        })
    }

    /// Fails with an error that names an unreadable document, unless the query skips those.
    #[cold]
    pub fn skip(&mut self, execution: &Execution<'_>, key: &[u8], error: Error) -> Result<bool> {
        if execution.joins.is_some_and(|joins| joins.is_over_budget()) {
            self.counters.is_over_budget = true;
            return Err(error);
        }
        let id = DocumentId::try_from(key)?;
        let mut error = match error {
            Error::Core(mut error) => {
                use core::Error::{InvalidRequest, LimitExceeded, Storage, Unsupported};
                if let InvalidRequest(message)
                | LimitExceeded(message)
                | Unsupported(message)
                | Storage { message, .. } = &mut error
                {
                    *message = format!("{}: {message}", Label(execution, key));
                }
                error
            }
            error => describe_damage(&execution.collection.name, &id, error)?,
        };
        let is_unreadable = match &error {
            core::Error::Storage { kind, .. } => *kind == core::StorageErrorKind::Damaged,
            other => !matches!(
                other,
                core::Error::InvalidRequest(_)
                    | core::Error::LimitExceeded(_)
                    | core::Error::Unsupported(_)
            ),
        };
        if !(is_unreadable && execution.bound.query.skip_unreadable) {
            if is_unreadable
                && let core::Error::Other { error: message, .. }
                | core::Error::Storage { message, .. } = &mut error
            {
                message.push_str("; `skip_unreadable` leaves it out");
            }
            return Err(error.into());
        }
        if self.skipped.len() < LISTED_MAX {
            self.skipped.push(DamagedDocument {
                id,
                after: 0,
                error,
            });
        }
        Ok(false)
    }
}

#[inline]
fn check_size(bytes: usize) -> core::Result<()> {
    if bytes > EXTRACTED_BYTES_MAX {
        return Err(core::Error::limit_exceeded(
            "its fields take more than 64 MiB: name fewer, or read the whole document",
        ));
    }
    Ok(())
}

#[cold]
fn check_readable(
    execution: &Execution<'_>,
    id: &[u8],
    stored: Stored<'_>,
    Readability(check): &Readability,
) -> Result<()> {
    Ok(check(&document(
        execution,
        id,
        stored,
        DocumentPart::Whole,
    )?)?)
}

fn document(
    execution: &Execution<'_>,
    id: &[u8],
    stored: Stored<'_>,
    part: DocumentPart,
) -> Result<OwnedDocument> {
    let with_contents = part == DocumentPart::Whole;
    let header = match stored {
        _ if part == DocumentPart::Id => Header {
            id: id.try_into()?,
            revision: packed::UNKNOWN,
        },
        Stored::Row(row) if with_contents => {
            return packed::document(
                &execution.sources.documents,
                &execution.collection.packing,
                row,
                id.try_into()?,
            );
        }
        Stored::Overlay(document) if with_contents => return Ok(document.clone()),
        Stored::Row(row) => packed::header(
            &execution.sources.documents,
            &execution.collection.packing,
            row,
            id.try_into()?,
        )?,
        Stored::Overlay(document) => document.header.clone(),
    };
    Ok(OwnedDocument {
        header,
        contents: Vec::new().into(),
    })
}

/// The name of a document in errors.
pub(super) struct Label<'a>(pub &'a Execution<'a>, pub &'a [u8]);

impl Display for Label<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = DocumentId::try_from(self.1).unwrap_or_default();
        display::Document(&self.0.collection.name, &id).fmt(f)
    }
}

//! The checks of a query against the stored documents, in a program that lacks their type.
//!
//! A query that the type would probably answer differently is refused. If it only might, the response has a warning.

mod absent;
mod form;
mod operand;
mod probes;
mod sample;

use std::collections::HashSet;

use bonsaidb_core::Error;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::internal::expr::syntax::{Filter, Path};
use bonsaidb_core::internal::request::query;
use bonsaidb_core::internal::request::query::Group;
use bonsaidb_core::serialization::Value;

use self::operand::Operands;
use super::CollectionQuery;
use super::documents::first;
use super::field::Field;
use crate::handlers::{Problem, Result};

/// The most probes of one kind for one query. Each reads documents up to its first match.
const PROBES_MAX: usize = 64;

impl CollectionQuery {
    /// Checks a read that also returns `fields`, and the least or greatest of `extremes`. Returns its warnings.
    pub async fn check_untyped(&self, fields: &[&Path], extremes: &[&Path]) -> Result<Vec<String>> {
        self.check(fields, extremes, false).await
    }

    /// Checks a write, and returns its warnings.
    pub async fn check_untyped_write(&self) -> Result<Vec<String>> {
        self.check(&[], &[], true).await
    }

    /// Fails if two groups differ only in the spelling of a number or a time.
    pub(super) fn check_untyped_groups(&self, fields: &[Field], groups: &[Group]) -> Result<()> {
        if self.runs_with_type() {
            return Ok(());
        }
        let mut seen = HashSet::new();
        for group in groups {
            let values = query::values(&group.values)?;
            let key = fields
                .iter()
                .zip(&values)
                .map(|(field, value)| field.column.affinity_key(value));
            if !seen.insert(key.collect::<Vec<_>>()) {
                let values = Value::List(values).to_string();
                return Err(Problem::invalid(format!(
                    "the group {values:.200} has another spelling, and only the program with the \
                     documents' type knows whether they are equal: use that, or group by \
                     `lower(field)` for the text"
                )));
            }
        }
        Ok(())
    }

    async fn check(
        &self,
        fields: &[&Path],
        extremes: &[&Path],
        is_write: bool,
    ) -> Result<Vec<String>> {
        if self.runs_with_type() || self.query.is_list {
            return Ok(Vec::new());
        }
        self.probe(fields, is_write.then_some(true)).await?;
        let (operands, mut warnings) = (Operands::of(&self.query, fields, extremes), Vec::new());
        limit_probes(operands.len())?;
        for operand in &operands {
            warnings.extend(self.check_sample(operand).await?);
            warnings.extend(self.check_absent(operand, is_write).await?);
        }
        Ok(warnings)
    }

    /// Whether the process that executes the query has the type.
    fn runs_with_type(&self) -> bool {
        self.evaluator.has_type() || self.database.as_blocking().has_typed_owner()
    }

    /// Returns a query with the same budget and another filter.
    fn probe_query(&self, filter: Filter) -> query::Query {
        let mut probe = query::Query::new(self.collection.name.clone()).and(filter);
        (probe.skip_unreadable, probe.scan_budget) = (true, self.query.scan_budget);
        probe
    }

    /// Returns the first document that matches another filter.
    async fn first(&self, filter: Filter) -> Result<Option<OwnedDocument>, Error> {
        first(&self.database, self.probe_query(filter)).await
    }
}

fn limit_probes(count: usize) -> Result<()> {
    if count > PROBES_MAX {
        return Err(Problem::invalid(
            "the query has too many fields and constants to check them without the documents' \
             type: split it, or use the program that has the type",
        ));
    }
    Ok(())
}

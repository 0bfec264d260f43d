//! The check of a query's fields against the stored documents, in a program that lacks their type.
//!
//! Without it, a misspelt field, or a date compared with a time that is stored as a number, would select no document, or all.

use std::collections::HashSet;

use bonsaidb_core::Error;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::filter::{Comparison, DisplayPath, Filter, Literal, Path, Segment, Test};
use bonsaidb_core::find::{self, Group};
use bonsaidb_core::serialization::Value;

use super::CollectionQuery;
use super::documents::first;
use super::field::Field;
use crate::handlers::{Problem, Result};

/// The most probes for one query. Each reads documents up to its first match.
const PROBES_MAX: usize = 64;

/// For a write, the outcome of a condition that selects documents: false below a negation. `None` for a read.
type Selects = Option<bool>;

/// A condition that some document has to meet.
struct Probe {
    filter: Filter,
    /// The object of "no document has".
    lacking: String,
}

impl CollectionQuery {
    /// Fails if no document has one of `fields`, or a field of the filter or the order.
    pub async fn check_untyped(&self, fields: Vec<&Field>) -> Result<()> {
        self.probe(fields, None).await
    }

    /// Also fails if the filter selects documents for lacking a field or a text that none has, such as a misspelt variant.
    pub async fn check_untyped_write(&self) -> Result<()> {
        self.probe(Vec::new(), Some(true)).await
    }

    /// Fails if two groups differ only in the spelling of a number or a time.
    pub(super) fn check_untyped_groups(&self, fields: &[Field], groups: &[Group]) -> Result<()> {
        if self.collection.codec().is_ok() {
            return Ok(());
        }
        let mut seen = HashSet::new();
        for group in groups {
            let values = find::values(&group.values)?;
            let key = fields
                .iter()
                .zip(&values)
                .map(|(field, value)| field.column.affinity_key(value));
            if !seen.insert(key.collect::<Vec<_>>()) {
                let values = Value::List(values).to_string();
                return Err(Problem::invalid(format!(
                    "the group {values:.200} has another spelling, and only the program with the documents' type knows whether they are equal: use that, or group by `lower(field)` for the text"
                )));
            }
        }
        Ok(())
    }

    async fn probe(&self, fields: Vec<&Field>, selects: Selects) -> Result<()> {
        if self.collection.codec().is_ok() {
            return Ok(());
        }
        let ordered = self.query.order.iter().map(|key| &key.path);
        let mut all = probes(&self.query.filter, selects);
        all.extend(
            ordered
                .chain(fields.iter().map(|field| &field.path))
                .filter_map(|path| existence(path)),
        );
        let mut seen = HashSet::new();
        all.retain(|probe| seen.insert(probe.lacking.clone()));
        if all.len() > PROBES_MAX {
            return Err(Problem::invalid(
                "the query has too many fields and constants to check them without the documents' type: split it, or use the program that has the type",
            ));
        }
        for Probe { filter, lacking } in all {
            let is_met = match self.first(filter).await {
                // The probe has reached a value whose order is unknown. If that matters, the query reports it.
                Err(Error::Unsupported(_)) => true,
                Err(Error::LimitExceeded(reason)) => {
                    return Err(Problem::invalid(format!(
                        "no document with {lacking} was found: {reason}"
                    )));
                }
                found => found?.is_some(),
            };
            if !is_met && let Ok(Some(example)) = self.first(Filter::TRUE).await {
                let mut json = Vec::new();
                self.collection.write(&example.contents, &mut json)?;
                let example = String::from_utf8_lossy(&json);
                let rest = if example.chars().count() > 400 {
                    "…"
                } else {
                    ""
                };
                return Err(Problem::invalid(format!(
                    "no document has {lacking}. This program lacks their type, and compares stored values, such as {example:.400}{rest}"
                )));
            }
        }
        Ok(())
    }

    /// Returns the first document that matches another filter.
    async fn first(&self, filter: Filter) -> Result<Option<OwnedDocument>, Error> {
        let mut probe = find::Query::new(self.collection.name.clone()).and(filter);
        (probe.skip_unreadable, probe.scan_budget) = (true, self.query.scan_budget);
        first(&self.database, probe).await
    }
}

fn probes(filter: &Filter, selects: Selects) -> Vec<Probe> {
    let (path, test) = match filter {
        Filter::And(all) | Filter::Or(all) => {
            return all.iter().flat_map(|one| probes(one, selects)).collect();
        }
        Filter::Not(inner) => return probes(inner, selects.map(|outcome| !outcome)),
        Filter::Field(path, test)
            if (*test != Test::IsMissing || selects == Some(true))
                && path.first() != Some(&Segment::Id) =>
        {
            (path, test)
        }
        _ => return Vec::new(),
    };
    let mut all = Vec::from_iter(existence(path));
    let in_elements = |probe: Probe| Probe {
        filter: Filter::Field(path.clone(), Test::Any(Box::new(probe.filter))),
        lacking: format!("{} in an element of `{}`", probe.lacking, DisplayPath(path)),
    };
    match test {
        Test::Compare(_, literal) => all.extend(kind(path, literal)),
        Test::In(literals) => all.extend(literals.first().and_then(|literal| kind(path, literal))),
        Test::StartsWith(part) | Test::EndsWith(part) => {
            all.extend(kind(path, &Literal::Text(part.clone())));
        }
        Test::CompareField(_, other) => all.extend(existence(other)),
        Test::Any(inner) => all.extend(probes(inner, selects).into_iter().map(in_elements)),
        _ => {}
    }
    let excluded = match (test, selects) {
        (Test::Compare(Comparison::NotEqual, one), Some(true))
        | (Test::Compare(Comparison::Equal, one) | Test::Contains(one), Some(false)) => {
            std::slice::from_ref(one)
        }
        (Test::In(all), Some(false)) => all,
        _ => &[],
    };
    let texts = excluded
        .iter()
        .filter(|literal| matches!(literal, Literal::Text(_)));
    all.extend(texts.map(|text| Probe {
        filter: Filter::Field(
            path.clone(),
            match test {
                Test::Contains(_) => test.clone(),
                _ => Test::Compare(Comparison::Equal, text.clone()),
            },
        ),
        lacking: format!("{text} in `{}`", DisplayPath(path)),
    }));
    all
}

fn existence(mut path: &[Segment]) -> Option<Probe> {
    while let [
        field @ ..,
        Segment::Lower | Segment::Length | Segment::Index(_),
    ] = path
    {
        path = field;
    }
    (*path.first()? != Segment::Id).then(|| Probe {
        filter: !Filter::Field(path.to_vec(), Test::IsMissing),
        lacking: format!("a field `{}`", DisplayPath(path)),
    })
}

/// Returns the probe for a value that can be compared with `literal`. Values of different kinds have no order.
fn kind(path: &Path, literal: &Literal) -> Option<Probe> {
    let compare =
        |comparison| Filter::Field(path.clone(), Test::Compare(comparison, literal.clone()));
    (*literal != Literal::Null).then(|| Probe {
        filter: compare(Comparison::Less)
            | compare(Comparison::Equal)
            | compare(Comparison::Greater),
        lacking: format!("a `{}` of the same kind as {literal}", DisplayPath(path)),
    })
}

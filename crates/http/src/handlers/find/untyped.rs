//! The check of a query's fields against the stored documents, in a program that lacks their type.
//!
//! Without it, a misspelt field, or a date compared with a time that is stored as a number, would give an empty result.

use bonsaidb_core::Error;
use bonsaidb_core::document::OwnedDocument;
use bonsaidb_core::filter::{Comparison, DisplayPath, Filter, Literal, Path, Segment, Test};
use bonsaidb_core::find;

use super::CollectionQuery;
use super::documents::first;
use super::field::Field;
use crate::handlers::{Problem, Result};

/// The most probes for one query. Each reads documents up to its first match.
const PROBES_MAX: usize = 32;

/// A condition that some document has to meet.
#[derive(PartialEq)]
struct Probe {
    filter: Filter,
    /// The object of "no document has".
    lacking: String,
}

impl CollectionQuery {
    /// Fails if no document has one of `fields`, or a field of the filter or the order.
    pub async fn check_untyped(&self, fields: Vec<&Field>) -> Result<()> {
        if self.collection.codec().is_ok() || self.query.require_index {
            return Ok(());
        }
        let ordered = self.query.order.iter().map(|key| &key.path);
        let mut all = probes(&self.query.filter);
        all.extend(
            ordered
                .chain(fields.iter().map(|field| &field.path))
                .filter_map(|path| existence(path)),
        );
        all.dedup();
        all.truncate(PROBES_MAX);
        for Probe { filter, lacking } in all {
            // The query itself reports the errors that concern it.
            if let Ok(None) = self.first(filter).await
                && let Ok(Some(example)) = self.first(Filter::TRUE).await
            {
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
        (probe.skip_unreadable, probe.scan_budget) =
            (self.query.skip_unreadable, self.query.scan_budget);
        first(&self.database, probe).await
    }
}

fn probes(filter: &Filter) -> Vec<Probe> {
    let (path, test) = match filter {
        Filter::And(all) | Filter::Or(all) => {
            return all.iter().flat_map(probes).take(PROBES_MAX).collect();
        }
        Filter::Not(inner) => return probes(inner),
        Filter::Field(path, test)
            if *test != Test::IsMissing && path.first() != Some(&Segment::Id) =>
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
        Test::Any(inner) => all.extend(probes(inner).into_iter().map(in_elements)),
        _ => {}
    }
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

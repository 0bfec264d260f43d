//! The check that some document has each field of a query, with a value of its constant's kind.
//!
//! Without it, a misspelt field, or a date compared with a time that is stored as a number, would select no document, or all.

use std::collections::HashSet;

use bonsaidb_core::Error;
use bonsaidb_core::internal::expr::syntax::{
    Comparison, DisplayPath, Filter, Literal, Path, Segment, Test,
};

use super::{CollectionQuery, limit_probes};
use crate::handlers::{Problem, Result};

/// For a write, the outcome of a condition that selects documents: false below a negation. `None` for a read.
type Selects = Option<bool>;

/// A condition that some document has to meet.
struct Probe {
    /// The probe applies only if some document matches this.
    premise: Filter,
    filter: Filter,
    /// The object of "no document has".
    lacking: String,
}

impl CollectionQuery {
    /// Fails if no document has one of `fields`, or a field of the filter or the order. A write also fails if it selects documents
    /// for lacking a field or a text that none has, such as a misspelt variant.
    pub(super) async fn probe(&self, fields: &[&Path], selects: Selects) -> Result<()> {
        let ordered = self.query.order.iter().map(|key| &key.path);
        let mut all = probes(&self.query.filter, selects);
        all.extend(
            ordered
                .chain(fields.iter().copied())
                .flat_map(|path| existence(path)),
        );
        let mut seen = HashSet::new();
        all.retain(|probe| seen.insert(probe.lacking.clone()));
        limit_probes(all.len())?;
        for Probe {
            premise,
            filter,
            lacking,
        } in all
        {
            let is_conditional = premise != Filter::TRUE;
            let example = self.first(premise).await.ok().flatten();
            if is_conditional && example.is_none() {
                continue;
            }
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
            if !is_met && let Some(example) = example {
                let mut json = Vec::new();
                self.collection.write(&example.contents, &mut json)?;
                let example = String::from_utf8_lossy(&json);
                let rest = if example.chars().count() > 400 {
                    "…"
                } else {
                    ""
                };
                return Err(Problem::invalid(format!(
                    "no document has {lacking}. This program lacks their type, and compares \
                     stored values, such as {example:.400}{rest}"
                )));
            }
        }
        Ok(())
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
    let mut all = existence(path);
    let any = |filter| Filter::Field(path.clone(), Test::Any(Box::new(filter)));
    let in_elements = |probe: Probe| Probe {
        premise: if probe.premise == Filter::TRUE {
            probe.premise
        } else {
            any(probe.premise)
        },
        filter: any(probe.filter),
        lacking: format!("{} in an element of `{}`", probe.lacking, DisplayPath(path)),
    };
    match test {
        Test::Compare(_, literal) => all.extend(kind(path, literal)),
        Test::In(literals) => {
            let mut kinds = HashSet::new();
            let firsts = literals
                .iter()
                .filter(|literal| kinds.insert(std::mem::discriminant(*literal)));
            all.extend(firsts.filter_map(|literal| kind(path, literal)));
        }
        Test::StartsWith(part) | Test::EndsWith(part) => {
            all.extend(kind(path, &Literal::Text(part.clone())));
        }
        Test::Contains(literal) => {
            // Text, and empty lists, have no element of any kind.
            all.extend(
                kind(&Path::new(), literal)
                    .map(in_elements)
                    .map(|probe| Probe {
                        premise: any(Filter::TRUE),
                        ..probe
                    }),
            );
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
        premise: Filter::TRUE,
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

/// Returns the probes for the fields that a value reads.
fn existence(path: &[Segment]) -> Vec<Probe> {
    let Some(Segment::Compute(expression)) = path.first() else {
        return Vec::from_iter(
            path.split(Segment::is_derived)
                .next()
                .and_then(field_existence),
        );
    };
    let (operands, condition) = expression.operands();
    let tested = condition
        .into_iter()
        .flat_map(|condition| probes(condition, None));
    operands
        .iter()
        .flat_map(|operand| existence(operand))
        .chain(tested)
        .collect()
}

fn field_existence(mut path: &[Segment]) -> Option<Probe> {
    while let [
        field @ ..,
        Segment::Lower | Segment::Length | Segment::Index(_),
    ] = path
    {
        path = field;
    }
    (*path.first()? != Segment::Id).then(|| Probe {
        premise: Filter::TRUE,
        filter: !Filter::Field(path.to_vec(), Test::IsMissing),
        lacking: format!("a field `{}`", DisplayPath(path)),
    })
}

/// Returns the probe for a value that can be compared with `literal`. Values of different kinds have no order.
fn kind(path: &Path, literal: &Literal) -> Option<Probe> {
    let compare =
        |comparison| Filter::Field(path.clone(), Test::Compare(comparison, literal.clone()));
    (*literal != Literal::Null).then(|| Probe {
        premise: Filter::TRUE,
        filter: compare(Comparison::Less)
            | compare(Comparison::Equal)
            | compare(Comparison::Greater),
        lacking: format!("a `{}` of the same kind as {literal}", DisplayPath(path)),
    })
}

//! The index advisor: the `#[index(..)]` line for a query, with its columns by the rule *equality, sort, range*.

use std::fmt::Write;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::index::IndexDefinition;
use bonsaidb_core::internal::expr::evaluate::{Column, Predicate, RangeTest};
use bonsaidb_core::internal::expr::syntax::Segment;
use bonsaidb_core::internal::request::query::Aggregate;
use bonsaidb_core::schema::Schematic;

use super::access_path::{are_points, has_field};
use super::bind::{BoundQuery, conjuncts};
use super::reduce::computes;

/// The most columns of a suggested index, and the most indexes for a disjunction.
const COLUMNS_MAX: usize = 6;

/// An index that would serve a conjunction.
#[derive(Default)]
struct Proposal<'a> {
    /// Each field with its text.
    columns: Vec<(&'a [Segment], String)>,
    has_each: bool,
    /// The number of leading columns whose order does not matter.
    equalities: usize,
    /// For each later column that gives the order, whether it descends.
    directions: Vec<bool>,
    reductions: Vec<(&'a Aggregate, &'a Column, String)>,
}

/// Returns the attribute, or one for each branch of a disjunction, unless the collection has such indexes or none would help.
pub(super) fn suggestion(bound: &BoundQuery, schematic: &Schematic) -> Option<String> {
    let all = bound.conjuncts();
    let branches = all.iter().find_map(|one| match one {
        Predicate::Or(branches) if tests(all).next().is_none() && branches.len() <= COLUMNS_MAX => {
            branches
                .iter()
                .all(|branch| tests(conjuncts(branch)).next().is_some())
                .then_some(branches)
        }
        _ => None,
    });
    let with_filter = |branch| [conjuncts(branch), &all[1..]].concat();
    let granted = bound
        .branches()
        .map(|branches| branches.iter().map(with_filter).collect_vec());
    let proposals = match branches {
        _ if granted.is_some() => granted
            .iter()
            .flatten()
            .map(|all| Proposal::new(bound, all, false))
            .collect_vec(),
        Some(branches) => branches
            .iter()
            .map(|branch| Proposal::new(bound, conjuncts(branch), false))
            .collect_vec(),
        None => vec![Proposal::new(bound, all, true)],
    };
    let mut lines = Vec::new();
    for proposal in proposals
        .iter()
        .filter(|proposal| !proposal.columns.is_empty())
    {
        let mut indexes = schematic
            .views_in_collection(&bound.query.collection)
            .filter_map(|view| view.index_definition())
            .filter(|index| !index.is_expiry());
        let line = proposal.line();
        if !indexes.any(|index| proposal.is_served_by(index)) && !lines.contains(&line) {
            lines.push(line);
        }
    }
    (!lines.is_empty()).then(|| lines.join(" "))
}

impl<'a> Proposal<'a> {
    fn new(bound: &'a BoundQuery, all: &'a [Predicate], may_reduce: bool) -> Self {
        let mut proposal = Self::default();
        let on_fields = || tests(all).filter(|test| !bound.is_id(test.path()));
        for test in on_fields().filter(|test| are_points(test.ranges())) {
            proposal.push_test(test);
        }
        proposal.equalities = proposal.columns.len();
        let range = on_fields().find(|test| !are_points(test.ranges()));
        // Sort fields before a range keep it from narrowing the scan, so one column must narrow it already.
        let sort_fields = &bound.order.fields;
        if proposal.equalities > 0
            || range
                .zip(sort_fields.first())
                .is_none_or(|(range, first)| range.path() == first.column.path())
        {
            for field in sort_fields
                .iter()
                .take_while(|field| name(&field.column).is_some())
            {
                let descending = field.descending != bound.order.is_id_descending;
                if proposal.push_field(&field.column, descending) {
                    proposal.directions.push(descending);
                }
            }
        }
        if let Some(range) = range {
            proposal.push_test(range);
        }
        if may_reduce
            && !bound.is_joined
            && proposal.columns.len() == all.len()
            && !bound.query.is_partial()
        {
            proposal.add_aggregation(bound, range.is_some());
        }
        proposal
    }

    fn add_aggregation(&mut self, bound: &'a BoundQuery, has_range: bool) -> Option<()> {
        let aggregation = bound.aggregation.as_ref()?;
        aggregation
            .group_by
            .iter()
            .all(|column| !has_range && name(column).is_some())
            .then_some(())?;
        let fields = aggregation
            .aggregates
            .iter()
            .filter_map(|(aggregate, column)| Some((aggregate, column.as_ref()?)));
        self.reductions = fields
            .map(|(aggregate, column)| match aggregate {
                Aggregate::CountDistinct(_) => None,
                _ => Some((aggregate, column, name(column)?)),
            })
            .collect::<Option<_>>()?;
        for column in &aggregation.group_by {
            self.push_field(column, false);
        }
        if self.columns.is_empty() {
            self.push_field(self.reductions.first()?.1, false);
        }
        Some(())
    }

    fn push_test(&mut self, test: &'a RangeTest) {
        self.push(test.path(), tested_name(test), test.is_each(), false);
    }

    fn push_field(&mut self, column: &'a Column, descending: bool) -> bool {
        self.push(column.path(), name(column), false, descending)
    }

    /// Adds a column, unless the index has it or cannot have it.
    fn push(
        &mut self,
        path: &'a [Segment],
        name: Option<String>,
        is_each: bool,
        descending: bool,
    ) -> bool {
        let is_new = self.columns.iter().all(|(other, _)| *other != path);
        let fits = is_new && !(is_each && self.has_each) && self.columns.len() < COLUMNS_MAX;
        let Some(mut text) = name.filter(|_| fits) else {
            return false;
        };
        for (function, applies) in [
            ("each", is_each),
            ("lower", path.ends_with(&[Segment::Lower])),
            ("desc", descending),
        ] {
            if applies {
                text = format!("{function}({text})");
            }
        }
        self.has_each |= is_each;
        self.columns.push((path, text));
        true
    }

    fn is_served_by(&self, index: &IndexDefinition) -> bool {
        let Some(columns) = index.columns.get(..self.columns.len()) else {
            return false;
        };
        let (leading, later) = columns.split_at(self.equalities);
        let has_column = |(slot, (field, _)): (usize, &(&[Segment], String))| match slot
            .checked_sub(self.equalities)
        {
            None => leading.iter().any(|column| has_field(column, field)),
            Some(slot) => has_field(&later[slot], field),
        };
        let is_read = |backward| {
            later
                .iter()
                .zip(&self.directions)
                .all(|(column, descending)| (column.descending != *descending) == backward)
        };
        index.condition.is_none()
            && self.columns.iter().enumerate().all(has_column)
            && (is_read(false) || is_read(true))
            && self.reductions.iter().all(|(aggregate, column, _)| {
                index
                    .reductions
                    .iter()
                    .any(|stored| computes(stored, aggregate, column))
            })
    }

    fn line(&self) -> String {
        let mut arguments = self
            .columns
            .iter()
            .map(|(_, text)| text.clone())
            .collect_vec()
            .join(", ");
        let reductions = self
            .reductions
            .iter()
            .map(|(aggregate, _, field)| format!("{}({field})", aggregate.name()));
        // Writing to a string cannot fail.
        let _ = match &reductions.collect_vec()[..] {
            [] => Ok(()),
            [only] => write!(arguments, ", reduce = {only}"),
            several => write!(arguments, ", reduce = ({})", several.join(", ")),
        };
        format!("#[index({arguments})]")
    }
}

/// Returns the conditions that an index or the id could answer.
fn tests(all: &[Predicate]) -> impl Iterator<Item = &RangeTest> {
    all.iter().filter_map(|one| match one {
        Predicate::Ranges(test) if tested_name(test).is_some() || test.path() == [Segment::Id] => {
            Some(test)
        }
        _ => None,
    })
}

/// Returns the Rust path of a field that an index can have.
fn name(column: &Column) -> Option<String> {
    let names = column
        .rust_names()
        .filter(|names| column.is_key() && !names.is_empty())?;
    Some(names.join("."))
}

fn tested_name(test: &RangeTest) -> Option<String> {
    Some(test.field().rust_names()?.join("."))
}

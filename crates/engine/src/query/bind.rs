//! Binding: the check of a query's fields, constants and page token against its collection, before any row is read.

use std::slice;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::expr::evaluate::{Column, Evaluator, GroupBinder, Predicate};
use bonsaidb_core::internal::expr::syntax::{Order, Path, Segment};
use bonsaidb_core::internal::request::page::{Binding, Token};
use bonsaidb_core::internal::request::query::{Aggregate, Aggregation, Query};
use bonsaidb_core::limits::QUERY_COLUMNS_MAX;
use bonsaidb_core::schema::Schematic;
use bonsaidb_core::{Error, Result};

use super::groups::Selection;
use super::order::{SortField, SortOrder, SortPosition};

/// A query whose paths and constants are resolved.
pub(super) struct BoundQuery {
    pub query: Query,
    pub evaluator: Evaluator,
    pub predicate: Predicate,
    pub order: SortOrder,
    /// The binding of the query's page tokens.
    pub binding: Binding,
    pub after: Option<SortPosition>,
    pub aggregation: Option<BoundAggregation>,
    /// Whether it has joins or is part of one, and so must read nothing but its snapshot.
    pub is_joined: bool,
    /// The field in whose place it reads the id.
    pub natural_id: Option<Path>,
}

pub(super) struct BoundAggregation {
    pub group_by: Vec<Column>,
    /// The position of each of these by which the groups are sorted, and whether it descends.
    pub order: Vec<(usize, bool)>,
    /// Each function with its field; a count has none.
    pub aggregates: Vec<(Aggregate, Option<Column>)>,
    /// `None` if the result has all groups with just these functions.
    pub selection: Option<Box<Selection>>,
    /// See [`Aggregation::is_partial`].
    pub is_partial: bool,
}

impl BoundQuery {
    /// Runs user code.
    pub fn new(
        schematic: &Schematic,
        query: Query,
        aggregation: Option<&Aggregation>,
        natural_ids_match: &dyn Fn() -> bool,
    ) -> Result<Self> {
        let evaluator = schematic.evaluator(&query.collection)?;
        let predicate = match &query.scopes {
            None => evaluator.predicate(&query.filter)?,
            Some(scopes) => super::scope::bind(&evaluator, scopes, &query.filter)?,
        };
        let mut bound = Self {
            predicate,
            aggregation: aggregation
                .map(|one| BoundAggregation::new(&evaluator, one, &query.order))
                .transpose()?,
            natural_id: None,
            is_joined: false,
            order: SortOrder::default(),
            binding: Binding::default(),
            after: None,
            evaluator,
            query,
        };
        bound.natural_id = bound.evaluator.natural_id().filter(|field| {
            let sorts = bound.query.order.iter().any(|key| key.path == *field);
            (sorts || has_range_on(&bound.predicate, field)) && natural_ids_match()
        });
        let order = bound.bind_order()?;
        if bound.needs_order() {
            bound.binding = Binding::of_query(&bound.query, schematic);
            for field in &order.fields {
                bound.binding = bound.binding.and_column(&field.column);
            }
            bound.order = order;
        }
        Ok(bound)
    }

    /// Makes the query begin after its checked token.
    pub fn resume(&mut self, token: Token) -> Result<()> {
        let position = self.order.parse(token.position);
        self.after = Some(position.ok_or_else(Token::malformed)?);
        if let Some(search) = &mut self.query.search {
            search.context = Some(token.search.ok_or_else(Token::malformed)?);
        }
        Ok(())
    }

    fn bind_order(&self) -> Result<SortOrder> {
        check_columns(self.query.order.len())?;
        let (mut order, mut has_id) = (SortOrder::default(), false);
        for key in &self.query.order {
            let (column, descending) = (self.evaluator.ordered_column(&key.path)?, key.descending);
            // The id leaves no ties for further keys.
            if has_id {
                continue;
            }
            (order.is_id_descending, has_id) = (descending, self.is_id(column.path()));
            if !has_id {
                order.fields.push(SortField { column, descending });
            }
        }
        Ok(order)
    }

    /// Whether the order of the rows affects the result.
    pub fn needs_order(&self) -> bool {
        match &self.aggregation {
            None => true,
            Some(aggregation) if aggregation.is_count() => !self.query.after.is_empty(),
            Some(_) => self.query.is_partial(),
        }
    }

    /// Whether the rows are sorted by their scores in a search.
    pub fn is_ranked(&self) -> bool {
        self.query.search.is_some() && self.query.order.is_empty() && self.needs_order()
    }

    /// Whether the result is only the number of rows.
    pub fn is_count(&self) -> bool {
        self.aggregation
            .as_ref()
            .is_some_and(BoundAggregation::is_count)
    }

    pub fn is_id(&self, path: &[Segment]) -> bool {
        path == [Segment::Id] || self.natural_id.as_deref() == Some(path)
    }

    pub const fn is_scoped(&self) -> bool {
        self.query.scopes.is_some()
    }

    /// Whether its ranges have hidden documents, which only a lookup of their parents tells apart.
    pub fn tests_parents(&self) -> bool {
        super::scope::parent_lookup(&self.query).is_some()
    }

    /// Returns the condition on the scope, which is the first conjunct. Binding has intersected it with the filter's own.
    pub fn scope(&self) -> Option<&Predicate> {
        self.conjuncts().first().filter(|_| self.is_scoped())
    }

    /// Returns the branches of that condition, unless it tests one field.
    pub fn branches(&self) -> Option<&[Predicate]> {
        match self.scope()? {
            Predicate::Or(branches) => Some(branches),
            _ => None,
        }
    }

    /// Returns the conditions that must all hold.
    pub fn conjuncts(&self) -> &[Predicate] {
        conjuncts(&self.predicate)
    }

    /// Returns the number of matching rows after which the query ends, including the skipped ones.
    pub fn rows_needed(&self) -> Option<u64> {
        Some(self.query.limit?.saturating_add(self.query.skip))
    }
}

impl BoundAggregation {
    pub fn new(evaluator: &Evaluator, aggregation: &Aggregation, keys: &[Order]) -> Result<Self> {
        check_columns(aggregation.aggregates.len().max(aggregation.group_by.len()))?;
        let mut group_by = Vec::new();
        for path in &aggregation.group_by {
            group_by.push(evaluator.group_key(path)?);
        }
        if group_by.iter().filter(|key| key.is_each()).count() > 1 {
            return Err(Error::invalid_request(
                "only one key of groups can have `each`",
            ));
        }
        let (order, computed) = group_order(evaluator, &group_by, keys)?;
        let (functions, selection) = Selection::bind(evaluator, &group_by, aggregation, computed)?;
        check_columns(functions.len())?;
        let mut aggregates = Vec::with_capacity(functions.len());
        for function in functions {
            let column = evaluator.argument(&function)?;
            aggregates.push((function, column));
        }
        Ok(Self {
            order,
            group_by,
            aggregates,
            selection,
            is_partial: aggregation.is_partial,
        })
    }

    fn is_count(&self) -> bool {
        self.group_by.is_empty()
            && self.selection.is_none()
            && self.aggregates.iter().all(|(_, column)| column.is_none())
    }
}

/// Returns the order of groups: by those of their fields that the first sort keys name, and then by the others, ascending.
/// If one of those sort keys is only computed from their fields, it also returns them all.
#[allow(clippy::type_complexity)]
fn group_order(
    evaluator: &Evaluator,
    groups: &[Column],
    keys: &[Order],
) -> Result<(Vec<(usize, bool)>, Vec<Order>)> {
    let (mut order, mut usable, mut is_computed) = (Vec::new(), Vec::new(), false);
    let mut add = |position, descending| {
        if order.iter().all(|(other, _)| *other != position) {
            order.push((position, descending));
        }
    };
    for key in keys
        .iter()
        .take(QUERY_COLUMNS_MAX)
        .filter(|_| !groups.is_empty())
    {
        let column = evaluator.column(&key.path)?;
        if let Some(position) = groups.iter().position(|one| one.path() == column.path()) {
            add(position, key.descending);
            usable.push(key.clone());
        } else if groups.iter().any(|one| one.is_rounded(&column)) {
            for (position, one) in groups
                .iter()
                .enumerate()
                .filter(|one| one.1.is_rounded(&column))
            {
                add(position, key.descending);
                usable.push(Order {
                    path: one.path().to_vec(),
                    descending: key.descending,
                });
            }
        } else if GroupBinder::new(evaluator, groups.to_vec(), Vec::new())
            .ordered_column(&key.path)
            .is_ok()
        {
            is_computed = true;
            usable.push(key.clone());
        } else {
            break;
        }
    }
    for position in 0..groups.len() {
        add(position, false);
    }
    Ok((order, if is_computed { usable } else { Vec::new() }))
}

pub(super) fn columns(evaluator: &Evaluator, paths: &[Path]) -> Result<Vec<Column>> {
    check_columns(paths.len())?;
    paths
        .iter()
        .map(|path| evaluator.column(path))
        .try_collect_vec()
}

pub(crate) fn conjuncts(predicate: &Predicate) -> &[Predicate] {
    match predicate {
        Predicate::And(all) => all,
        one => slice::from_ref(one),
    }
}

pub(super) fn has_range_on(predicate: &Predicate, field: &[Segment]) -> bool {
    match predicate {
        Predicate::And(all) | Predicate::Or(all) => all.iter().any(|one| has_range_on(one, field)),
        Predicate::Ranges(test) => test.path() == field,
        _ => false,
    }
}

pub(super) fn check_columns(count: usize) -> Result<()> {
    if count > QUERY_COLUMNS_MAX {
        return Err(Error::limit_exceeded(format!(
            "a query can sort by, group by, aggregate or select at most {QUERY_COLUMNS_MAX} \
             fields, not {count}"
        )));
    }
    Ok(())
}

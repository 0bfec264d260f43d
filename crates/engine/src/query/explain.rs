//! The explanation of a query: it runs the plan, discards the result, and describes each step.

use std::sync::Arc;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::find::{Explanation, SortMethod};
use bonsaidb_core::internal::expr::evaluate::Predicate;
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::internal::request::query::{GroupSelection, Projection};

use super::access_path::AccessPath;
use super::aggregate::aggregate;
use super::plan::Strategy;
use super::prepared::{NO_OVERLAY, Prepared};
use super::rows::Counters;
use super::scanner::Scanner;
use super::suggest::suggestion;
use crate::Result;
use crate::context::Context;
use crate::views::ViewIndex;

impl Prepared {
    /// Executes the query, and returns its plan and its counters.
    pub fn explain(&self, context: &Arc<Context>) -> Result<Explanation> {
        let (plan, bound, mut explanation) = (&self.plan, &self.bound, Explanation::default());
        #[cfg(feature = "search")]
        if let Some(search) = &self.sources.search {
            search.describe(&mut explanation);
        }
        for (path, table) in plan.paths.iter().zip(&self.sources.tables) {
            explanation
                .steps
                .push(describe(path, table.view.as_deref()));
            if let Some(view) = &table.view
                && !explanation.indexes.contains(&view.name)
            {
                explanation.indexes.push(view.name.clone());
            }
        }
        let reads = explanation.steps.len();
        let (rows, counters) = if let Some((groups, counters)) = self.reduce(context)? {
            explanation
                .steps
                .push(format!("take {} from its reduce tree", self.aggregates()));
            (groups.len(), counters)
        } else {
            let (rows, counters) = self.run(context)?;
            self.describe_rest(counters.sort, &mut explanation.steps);
            self.describe_fallback(counters, &mut explanation);
            (rows, counters)
        };
        explanation.is_scan = plan.is_scan(bound);
        (explanation.rows, explanation.sort) = (rows as u64, counters.sort);
        (explanation.entries_read, explanation.documents_read) =
            (counters.entries, counters.documents);
        self.describe_groups(counters.has_spilled_groups, &mut explanation.steps);
        if let Some(joins) = &self.joins {
            joins.describe(&mut explanation, reads);
        }
        let is_direct = !explanation.is_scan
            && bound.aggregation.is_none()
            && plan.bounded.count_ones() as usize == bound.conjuncts().len()
            && (plan.strategy == Strategy::Merge || bound.order.fields.is_empty());
        if bound.query.search.is_none() && !is_direct && !plan.is_lookup() && plan.reduce.is_none()
        {
            explanation.suggestion = suggestion(bound, &context.schematic);
        }
        Ok(explanation)
    }

    /// Returns the number of rows or groups.
    fn run(&self, context: &Context) -> Result<(usize, Counters)> {
        let execution = self.execution(context, &NO_OVERLAY)?;
        if self.bound.aggregation.is_some() {
            return aggregate(&execution).map(|(groups, counters)| (groups.len(), counters));
        }
        let mut rows = 0;
        let counters = Scanner::run(&execution, &Projection::Headers, &mut |page| {
            rows += page.documents.len();
            Ok(())
        })?;
        Ok((rows, counters))
    }

    fn describe_rest(&self, method: SortMethod, steps: &mut Vec<String>) {
        let (plan, bound) = (&self.plan, &self.bound);
        let order = if bound.is_ranked() {
            "score".to_owned()
        } else if bound.order.fields.is_empty() {
            "id".to_owned()
        } else {
            list(bound.query.order.iter().map(ToString::to_string))
        };
        let sort = |rows| match method {
            SortMethod::TopK => format!(
                "keep the top {} {rows} by {order}",
                bound.rows_needed().unwrap_or_default()
            ),
            SortMethod::External => format!("sort the {rows} by {order}, in a temporary file"),
            SortMethod::Memory | SortMethod::None => {
                format!("sort the {rows} by {order}, in memory")
            }
        };
        match (
            plan.strategy,
            plan.paths.iter().map(AccessPath::runs).sum::<usize>(),
        ) {
            _ if bound.query.search.is_some() => {}
            (_, 0) => steps.push("read nothing: the filter cannot match".to_owned()),
            (Strategy::Merge | Strategy::Incremental(_), runs @ 2..) => {
                steps.push(format!("merge {runs} ranges by {order}"));
            }
            (Strategy::SortEntries, _) => steps.push(sort("entries")),
            _ => {}
        }
        if bound.tests_parents() {
            steps.push("test the parent of each document".to_owned());
        }
        let mut tested = Vec::new();
        plan.residual(bound)
            .for_each(|one| fields(one, &mut tested));
        if !tested.is_empty() {
            steps.push(format!("test {} on each document", tested.join(", ")));
        }
        match plan.strategy {
            _ if bound.query.search.is_some() => {
                steps.extend((method != SortMethod::None).then(|| sort("hits")));
            }
            Strategy::SortDocuments => steps.push(sort("documents")),
            Strategy::Incremental(_) => {
                steps.push(sort("documents") + ", until the index has no better one");
            }
            _ => {}
        }
        if bound.aggregation.is_some() {
            steps.push(format!("compute {}", self.aggregates()));
        }
    }

    fn describe_groups(&self, has_spilled: bool, steps: &mut Vec<String>) {
        steps.extend(has_spilled.then(|| "merge the groups by an external sort".to_owned()));
        let Some(selection) = self
            .bound
            .aggregation
            .as_ref()
            .and_then(|one| one.selection.as_ref())
        else {
            return;
        };
        let GroupSelection {
            having,
            order,
            limit,
            ..
        } = &selection.query;
        if !having.conjuncts().is_empty() {
            steps.push(format!("keep the groups with {:.200}", having.to_string()));
        }
        if !order.is_empty() {
            steps.push(format!(
                "sort the groups by {}",
                list(order.iter().map(ToString::to_string))
            ));
        }
        steps.extend(limit.map(|limit| format!("keep {limit} of the groups")));
    }

    fn describe_fallback(&self, counters: Counters, explanation: &mut Explanation) {
        let Some(fallback) = (self.plan.fallback.as_ref()).filter(|_| counters.has_fallen_back)
        else {
            return;
        };
        let steps = &mut explanation.steps;
        steps.push(format!(
            "give up after {} documents, which have too few matches",
            fallback.after
        ));
        for (path, view) in fallback.plan.paths.iter().zip(&fallback.views) {
            steps.push(describe(path, view.as_deref()));
            if let Some(view) = view
                && !explanation.indexes.contains(&view.name)
            {
                explanation.indexes.push(view.name.clone());
            }
        }
        steps.push("sort these matches instead".to_owned());
    }

    fn aggregates(&self) -> String {
        let Some(aggregation) = &self.bound.aggregation else {
            return String::new();
        };
        let functions = list(
            aggregation
                .aggregates
                .iter()
                .map(|(aggregate, _)| aggregate.to_string()),
        );
        match list(
            aggregation
                .group_by
                .iter()
                .map(|column| DisplayPath(column.path()).to_string()),
        ) {
            groups if groups.is_empty() => functions,
            groups => format!("{functions} for each {groups}"),
        }
    }
}

fn describe(path: &AccessPath, view: Option<&ViewIndex>) -> String {
    let name = |slot: usize| {
        path.definition.columns.get(slot).map_or_else(
            || "$id".to_owned(),
            |column| DisplayPath(&column.path).to_string(),
        )
    };
    let counted = |count: usize, noun: &str, slot| {
        format!(
            "{count} {noun}{} of {}",
            if count == 1 { "" } else { "s" },
            name(slot)
        )
    };
    let mut parts = vec![match view {
        Some(view) => format!("read the index `{}`", view.name.name),
        None if path.next.is_some() => "read documents by id".to_owned(),
        None => "scan all documents".to_owned(),
    }];
    parts.extend(path.order.is_backward.then(|| "backward".to_owned()));
    parts.extend(
        path.leading
            .iter()
            .enumerate()
            .map(|(slot, values)| counted(values.len(), "value", slot)),
    );
    let noun = if path.is_lookup() { "value" } else { "range" };
    parts.extend(
        path.next
            .as_ref()
            .map(|ranges| counted(ranges.len(), noun, path.leading.len())),
    );
    parts.extend(
        path.tests
            .iter()
            .map(|(slot, _)| format!("testing {} on each entry", name(*slot))),
    );
    parts.join(", ")
}

/// Collects the first few distinct fields that a predicate reads.
fn fields(predicate: &Predicate, names: &mut Vec<String>) {
    let name = match predicate {
        Predicate::And(all) | Predicate::Or(all) => {
            return all.iter().for_each(|one| fields(one, names));
        }
        Predicate::Not(inner) => return fields(inner, names),
        Predicate::Ranges(test) => DisplayPath(test.path()).to_string(),
        Predicate::Other(test) => DisplayPath(test.path()).to_string(),
    };
    if names.len() < 16 && !names.contains(&name) {
        names.push(name);
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    items.collect_vec().join(", ")
}

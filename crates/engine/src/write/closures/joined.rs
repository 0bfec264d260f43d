//! The queries with joins of a closure. They see its own writes in all their collections. If one of these collections has changed by
//! the commit, they run again, and must give the same result.

use std::mem;

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::document::Revision;
use bonsaidb_core::internal::request::query::Partial;
use bonsaidb_core::internal::request::write::reads::{QueryRead, ReadValue};
use bonsaidb_core::serialization::to_vec;
use bonsaidb_store::{ALL_KEYS, Plan};

use super::ReadRules;
use super::attempt::Attempt;
use crate::Result;
use crate::query::scope::confine;
use crate::query::{Deltas, PinnedQuery};
use crate::sync::lock;
use crate::views::Expired;
use crate::write::Writer;
use crate::write::head_join::changes_since;
use crate::write::head_query::conflict;
use crate::write::hook::Hook;
use crate::write::work::Work;

/// A query with joins that the commit may have to run again.
pub(super) struct KeptJoin {
    query: PinnedQuery,
    /// The position of each of its parts, and the number of own writes there before it.
    writes: Vec<(usize, usize)>,
    digest: [u8; 32],
}

impl Attempt {
    /// Executes a query with joins, and records it.
    #[inline(never)]
    pub(super) fn joined_query(
        &mut self,
        writer: &Writer,
        read: &QueryRead,
        rules: Option<&dyn ReadRules>,
    ) -> Result<ReadValue> {
        let (context, mut counts) = (&writer.context, Vec::new());
        let mut query = PinnedQuery::new(read.query.clone(), read.output.clone())?;
        if let Some(rules) = rules {
            query.confine(&|reach| self.scopes(context, rules, reach))?;
        }
        for name in &query.collections {
            let joined = read.joined_writes.iter().find(|(other, _)| other == name);
            let own = if *name == read.query.collection {
                &read.writes
            } else {
                joined.map_or(&[][..], |(_, writes)| writes)
            };
            let position = self.add_writes(context, context.collection(name)?, own, rules)?;
            counts.push((position, self.parts[position].own.len()));
        }
        for name in &query.collections {
            self.new_scopes.check(&query.query, name)?;
        }
        let deltas = Deltas::default();
        self.swap_own_writes(&deltas);
        let result = query.run(
            (context, &writer.views),
            &self.pinned,
            &deltas,
            self.response_budget(),
        );
        self.swap_own_writes(&deltas);
        if self.records_reads() {
            self.read_bytes +=
                size_of::<KeptJoin>() + 4 * to_vec(&(&query.query, &query.output))?.len();
            self.joins.push(KeptJoin {
                digest: digest(&result)?,
                query,
                writes: counts,
            });
        }
        result
    }

    /// Lends the own writes to a query, or takes them back.
    fn swap_own_writes(&mut self, deltas: &Deltas) {
        for part in &mut self.parts {
            mem::swap(
                &mut part.own,
                lock(deltas).entry(part.name.clone()).or_default(),
            );
        }
    }

    /// Fails with a conflict unless each query with joins has the same result in `plan`, and guards their collections.
    pub(super) fn validate_joins(
        &mut self,
        writer: &Writer,
        plan: &mut Plan<'_>,
        hook: Option<&dyn Hook>,
        work: &mut Work,
    ) -> Result<()> {
        let (context, deltas, pinned, budget) = (
            &writer.context,
            Deltas::default(),
            self.pinned.frozen(),
            self.response_budget(),
        );
        // For each part that is in `deltas`, whether others have changed it, and the number of own writes that follow their changes.
        let mut states = vec![None; self.parts.len()];
        for KeptJoin {
            query,
            writes,
            digest: before,
        } in &mut self.joins
        {
            let mut may_differ = false;
            for &(position, count) in &*writes {
                let (part, mut deltas) = (&self.parts[position], lock(&deltas));
                let delta = deltas.entry(part.name.clone()).or_default();
                let (has_changed, copied) = match &mut states[position] {
                    Some(known) => known,
                    new => {
                        plan.guard_range(part.table, ALL_KEYS);
                        *delta = changes_since(writer, &part.name, &pinned.documents, plan)?;
                        let has_expired =
                            Expired::find(context.collection(&part.name)?, plan)?.is_some();
                        new.insert((delta.len() > 0 || has_expired, 0))
                    }
                };
                delta.copy_from(&part.own, mem::replace(copied, count)..count);
                may_differ |= *has_changed;
            }
            let collection = context.collection(&query.query.collection)?;
            if let Some(hook) = hook {
                let (then, mut now) = (&query.query, query.query.clone());
                confine(&mut now, query.output.yields(), &|reach| {
                    hook.scopes(plan, reach)
                })?;
                if now.scopes != then.scopes || now.joined_scopes != then.joined_scopes {
                    return Err(conflict(context, collection));
                }
            }
            if may_differ {
                let now = digest(&query.run((context, &writer.views), &pinned, &deltas, budget))?;
                if now != *before || work.spend_query(context, query.rows_read).is_err() {
                    return Err(conflict(context, collection));
                }
            }
        }
        Ok(())
    }
}

/// Returns the hash of what a closure can learn from a result.
fn digest(result: &Result<ReadValue>) -> Result<[u8; 32]> {
    let mut bytes = Vec::new();
    match result {
        Ok(ReadValue::Page(page)) => {
            bytes = to_vec(&page.documents)?;
            for included in &page.included {
                let headers = |row: &Vec<usize>| {
                    row.iter()
                        .map(|position| &included.documents[*position].header)
                        .collect_vec()
                };
                bytes.extend(to_vec(&included.rows.iter().map(headers).collect_vec())?);
            }
        }
        Ok(ReadValue::Groups(groups)) => {
            for group in groups {
                let results = group.results.iter().map(Partial::value).try_collect_vec()?;
                bytes.extend(to_vec(&(&group.values, results))?);
            }
        }
        Ok(ReadValue::Documents(_) | ReadValue::Ids(_)) => {}
        Err(error) => bytes = error.to_string().into_bytes(),
    }
    Ok(Revision::new(&bytes).sha256)
}

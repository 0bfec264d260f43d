//! Reducing: from the summary of the entries, after that has taken in what was touched.
//!
//! A lazy view's index and summary are brought up to date by the same run. A strict view's entries
//! go on changing meanwhile, so its answer is taken from the plan that takes in what was touched:
//! there, nothing comes in between.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bonsaidb_core::connection::{AccessPolicy, ViewQuery};
use bonsaidb_core::schema::view::map::MappedSerializedValue;
use bonsaidb_store as store;

use crate::Error;
use crate::database::Engine;
use crate::limits::Budget;
use crate::user_code;
use crate::views::ReadOptions;
use crate::views::summary::{Reader, Touched, Upkeep};
use crate::views::{Reads, ViewIndex};

/// What came of a plan that is thrown away.
enum Aside<T> {
    Answered(Result<T, Error>),
    /// It would have taken too long.
    Unanswered,
    Failed(Error),
}

impl<T> From<store::Error> for Aside<T> {
    fn from(error: store::Error) -> Self {
        Self::Failed(error.into())
    }
}

/// Answers a query from a summary.
type Answer<'a, T> = dyn Fn(&Reader<'_>) -> Result<T, Error> + 'a;

impl ViewIndex {
    /// Returns the reduced value of all mappings that match. O(log n) in the number of mappings, after
    /// what changed since was taken in.
    pub fn reduce(
        self: &Arc<Self>,
        data: &Arc<Engine>,
        query: &ViewQuery,
    ) -> Result<Vec<u8>, Error> {
        self.answer(data, query.into(), &|reader| {
            reader.reduce(query.key.as_ref())
        })
    }

    /// Returns the reduced value of each key that matches, in the order of the query. Reads what it returns, and
    /// the mappings of keys that have few.
    pub fn reduce_grouped(
        self: &Arc<Self>,
        data: &Arc<Engine>,
        query: &ViewQuery,
        budget: Budget,
    ) -> Result<Vec<MappedSerializedValue>, Error> {
        self.answer(data, query.into(), &|reader| {
            reader.reduce_grouped(query.key.as_ref(), query.order, query.limit, budget)
        })
    }

    /// Answers from the summary. At its first use after opening, a summary that another reduce function has made is discarded.
    fn answer<T>(
        self: &Arc<Self>,
        data: &Arc<Engine>,
        options: ReadOptions,
        answer: &Answer<'_, T>,
    ) -> Result<T, Error> {
        let checked = |reader: &Reader<'_>| {
            if reader.has_summary() && !self.is_reduce_checked.load(Ordering::Acquire) {
                if !reader.matches_function()? {
                    return Ok(None);
                }
                self.is_reduce_checked.store(true, Ordering::Release);
            }
            answer(reader).map(Some)
        };
        loop {
            if let Some(answered) = self.answer_from_summary(data, options, &checked)? {
                return Ok(answered);
            }
            tracing::info!(view = %self.name, "the reduce function answers something else than is stored: all is reduced again");
            user_code::may_wait_for(&self.name)?;
            let _run = self.runs.begin();
            self.upkeep(data)?
                .discard(&data.store)
                .map_err(|error| self.explain(error))?;
            self.is_reduce_checked.store(true, Ordering::Release);
        }
    }

    fn answer_from_summary<T>(
        self: &Arc<Self>,
        data: &Arc<Engine>,
        options: ReadOptions,
        answer: &Answer<'_, T>,
    ) -> Result<T, Error> {
        let (upkeep, policy) = (self.upkeep(data)?, options.policy);
        self.with_snapshot(data, options, Reads::Summary(&upkeep), |snapshot| {
            let then = upkeep.of(self.tables_at(&snapshot.index)?);
            if self.kind == bonsaidb_core::schema::view::ViewKind::Custom && self.trials.is_due() {
                then.check_law(&snapshot.index)?;
            }
            if let Some(reader) = then.reader(&snapshot.index)? {
                return answer(&reader);
            }
            let answered = match self.answer_from_plan(data, policy, &upkeep, answer) {
                Err(error) if error.is_refused_write() => None,
                answered => answered?,
            };
            answered.map_or_else(|| answer(&then.scanner(&snapshot.index)), Ok)
        })
    }

    /// Takes in what was touched, and answers from the plan that does so. Returns nothing where that
    /// cannot be done, or would take too long.
    fn answer_from_plan<T>(
        &self,
        data: &Engine,
        policy: AccessPolicy,
        upkeep: &Upkeep<'_>,
        answer: &Answer<'_, T>,
    ) -> Result<Option<T>, Error> {
        if self.policy.is_eager() {
            user_code::may_wait_for(&self.name)?;
            let _run = self.runs.begin();
            begin_noting(data, upkeep)?;
            return take_in(data, upkeep, answer).map(Some);
        }
        if matches!(policy, AccessPolicy::UpdateBefore) {
            return Ok(None); // The view was refreshed, and yet has no summary: it cannot be stored.
        }
        match self.runs.try_begin() {
            Some(_run) => take_in(data, &upkeep.of(self.tables()?), answer).map(Some),
            None => self.answer_aside(data, upkeep, answer),
        }
    }

    /// Answers from a plan that takes in what was touched and is thrown away, if that is not too much.
    fn answer_aside<T>(
        &self,
        data: &Engine,
        upkeep: &Upkeep<'_>,
        answer: &Answer<'_, T>,
    ) -> Result<Option<T>, Error> {
        let aside = data.store.derive::<(), Aside<T>>(|plan| {
            let answered = (|| {
                let tables = self.tables_where(|table| plan.has_table(table))?;
                let upkeep = upkeep.of(tables);
                if !upkeep.is_near(plan)? || !upkeep.step(plan)? {
                    return Ok(None);
                }
                let reader = upkeep.reader(plan)?;
                reader.map(|reader| answer(&reader)).transpose()
            })();
            Err(match answered {
                Ok(Some(answer)) => Aside::Answered(Ok(answer)),
                Ok(None) => Aside::Unanswered,
                Err(error) => Aside::Answered(Err(error)),
            })
        });
        match aside {
            Err(Aside::Answered(result)) => result.map(Some),
            Err(Aside::Failed(error)) => Err(error),
            Err(Aside::Unanswered) | Ok(()) => Ok(None),
        }
    }

    /// The entries that changed.
    pub(super) fn touched(&self) -> Result<Touched, Error> {
        Ok(Touched {
            tables: self.tables()?,
            is_strict: self.policy.is_eager(),
        })
    }

    fn upkeep<'a>(&'a self, data: &'a Engine) -> Result<Upkeep<'a>, Error> {
        Ok(Upkeep::new(
            self.touched()?,
            self.layout,
            data.schematic.view_by_name(&self.name)?,
            &self.name,
            &self.warned_of_long_results,
            &self.trials,
        ))
    }

    /// Removes what is noted and not needed: because it is taken in, or because so much is noted
    /// that the summary will be built anew when it is next asked for.
    pub fn trim_summary(&self, data: &Engine) -> Result<(), Error> {
        match self.runs.try_begin() {
            Some(_run) => self.upkeep(data)?.trim(&data.store, &self.noted),
            None => Ok(()),
        }
    }
}

/// Brings the summary up to date and answers from the plan that does the last of it.
pub(super) fn take_in<T>(
    data: &Engine,
    upkeep: &Upkeep<'_>,
    answer: &Answer<'_, T>,
) -> Result<T, Error> {
    loop {
        let check_open = || data.jobs.check_open();
        check_open()?;
        upkeep.build(&data.store, &check_open)?;
        let answered = data.store.derive(|plan| {
            if !upkeep.step(plan)? {
                return Ok(None);
            }
            let reader = upkeep.reader(plan)?;
            // The answer may fail; what was taken in is right nevertheless.
            Ok::<_, Error>(reader.map(|reader| answer(&reader)))
        })?;
        if let Some(answered) = answered {
            return answered;
        }
    }
}

/// Has transactions note what they touch in a strict view, before its summary is begun.
fn begin_noting(data: &Engine, upkeep: &Upkeep<'_>) -> Result<(), Error> {
    let snapshot = data.store.snapshot()?;
    if upkeep.has_mark(&snapshot)? {
        return Ok(());
    }
    upkeep.try_function(&snapshot)?;
    upkeep.begin_noting(&data.store)
}

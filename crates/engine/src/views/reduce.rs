//! Reducing: from the summary of the entries, after that has taken in what was touched.
//!
//! A lazy view's index and summary are brought up to date by the same run. A strict view's entries
//! go on changing meanwhile, so its answer is taken from the plan that takes in what was touched:
//! there, nothing comes in between.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bonsaidb_core::connection::AccessPolicy;
use bonsaidb_store as store;

use crate::Error;
use crate::context::Context;
use crate::user_code;
use crate::views::ReadOptions;
use crate::views::summary::{Reader, Trials, Upkeep};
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

/// The in-memory state of the reduce tree of a view.
#[derive(Debug, Default)]
pub(super) struct ReduceState {
    /// Set once it was said that reduced values are too long to be stored.
    warned_of_long_results: AtomicBool,
    /// The same for the summary and the reduce function.
    is_reduce_checked: AtomicBool,
    /// When the reduce function was tried.
    trials: Trials,
    /// About how many entries were noted as touched since they were counted last.
    pub noted: AtomicU64,
}

impl ReduceState {
    pub fn new(is_new: bool) -> Self {
        Self {
            is_reduce_checked: is_new.into(),
            ..Self::default()
        }
    }
}

/// One reduce query on a view.
pub(super) struct Reduction<'a> {
    index: &'a Arc<ViewIndex>,
    context: &'a Arc<Context>,
}

impl<'a> Reduction<'a> {
    pub const fn new(index: &'a Arc<ViewIndex>, context: &'a Arc<Context>) -> Self {
        Self { index, context }
    }

    /// Answers from the summary. At its first use after opening, a summary that another reduce function has made is discarded.
    pub fn answer<T>(&self, options: ReadOptions, answer: &Answer<'_, T>) -> Result<T, Error> {
        let checked = |reader: &Reader<'_>| {
            if reader.has_summary()
                && !self
                    .index
                    .reduce_state
                    .is_reduce_checked
                    .load(Ordering::Acquire)
            {
                if !reader.matches_function()? {
                    return Ok(None);
                }
                self.index
                    .reduce_state
                    .is_reduce_checked
                    .store(true, Ordering::Release);
            }
            answer(reader).map(Some)
        };
        loop {
            if let Some(answered) = self.answer_from_summary(options, &checked)? {
                return Ok(answered);
            }
            tracing::info!(view = %self.index.name, "the reduce function answers something else than is stored: all is reduced again");
            user_code::may_wait_for(&self.index.name)?;
            let _run = self.index.runs.begin();
            upkeep(self.index, self.context)?
                .discard(&self.context.store)
                .map_err(|error| self.index.explain(error))?;
            self.index
                .reduce_state
                .is_reduce_checked
                .store(true, Ordering::Release);
        }
    }

    fn answer_from_summary<T>(
        &self,
        options: ReadOptions,
        answer: &Answer<'_, T>,
    ) -> Result<T, Error> {
        let (upkeep, policy) = (upkeep(self.index, self.context)?, options.policy);
        self.index
            .with_snapshot(self.context, options, Reads::Summary(&upkeep), |snapshot| {
                let then = upkeep.of(self.index.tables_at(&snapshot.index)?);
                if self.index.kind == bonsaidb_core::schema::view::ViewKind::Custom
                    && self.index.reduce_state.trials.is_due()
                {
                    then.check_law(&snapshot.index)?;
                }
                if let Some(reader) = then.reader(&snapshot.index)? {
                    return answer(&reader);
                }
                let answered = match self.answer_from_plan(policy, &upkeep, answer) {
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
        policy: AccessPolicy,
        upkeep: &Upkeep<'_>,
        answer: &Answer<'_, T>,
    ) -> Result<Option<T>, Error> {
        if self.index.policy.is_eager() {
            user_code::may_wait_for(&self.index.name)?;
            let _run = self.index.runs.begin();
            begin_noting(self.context, upkeep)?;
            return take_in(self.context, upkeep, answer).map(Some);
        }
        if matches!(policy, AccessPolicy::UpdateBefore) {
            return Ok(None); // The view was refreshed, and yet has no summary: it cannot be stored.
        }
        match self.index.runs.try_begin() {
            Some(_run) => take_in(self.context, &upkeep.of(self.index.tables()?), answer).map(Some),
            None => self.answer_aside(upkeep, answer),
        }
    }

    /// Answers from a plan that takes in what was touched and is thrown away, if that is not too much.
    fn answer_aside<T>(
        &self,
        upkeep: &Upkeep<'_>,
        answer: &Answer<'_, T>,
    ) -> Result<Option<T>, Error> {
        let aside = self.context.store.derive::<(), Aside<T>>(|plan| {
            let answered = (|| {
                let tables = self.index.tables_where(|table| plan.has_table(table))?;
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
}

pub(super) fn upkeep<'a>(index: &'a ViewIndex, context: &'a Context) -> Result<Upkeep<'a>, Error> {
    Ok(Upkeep::new(
        index.touched()?,
        index.layout,
        context.schematic.view_by_name(&index.name)?,
        &index.name,
        &index.reduce_state.warned_of_long_results,
        &index.reduce_state.trials,
    ))
}

/// Brings the summary up to date and answers from the plan that does the last of it.
pub(super) fn take_in<T>(
    context: &Context,
    upkeep: &Upkeep<'_>,
    answer: &Answer<'_, T>,
) -> Result<T, Error> {
    loop {
        let check_open = || context.check_open();
        check_open()?;
        upkeep.build(&context.store, &check_open)?;
        let answered = context.store.derive(|plan| {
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
fn begin_noting(context: &Context, upkeep: &Upkeep<'_>) -> Result<(), Error> {
    let snapshot = context.store.snapshot()?;
    if upkeep.has_mark(&snapshot)? {
        return Ok(());
    }
    upkeep.try_function(&snapshot)?;
    upkeep.begin_noting(&context.store)
}

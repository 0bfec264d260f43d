//! [`Converter`]: the reader of one batch's documents. It asks the type about each new position once, and then reads each row once.

use std::collections::{BTreeSet, HashSet};

use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::internal::value::json::{Answer, Failure, Json, Probe};
use bonsaidb_core::{Error, Result};
use jiff::tz::TimeZone;

use super::mapping::Mapping;
use super::names::{SPELLINGS, spelling};
use super::plan::{Id, Plan, ROOT};
use super::row::Item;
use super::target::Target;
use super::time::{Hints, parse_zone};
use super::types::Types;
use super::writer::{Context, Output, Writer};
use crate::Cell;
use crate::error::invalid;
use crate::report::record_some;

/// The bytes that the probes for a client's batch may take: a constant, and a multiple of the batch.
const BUDGET_BYTES: usize = 64 << 20;
const BUDGET_FACTOR: usize = 64;

/// A converted document.
pub(super) struct Read {
    pub document: FromJson,
    /// Whether the input's id is none of its fields.
    pub omits_id: bool,
    warnings: Vec<String>,
}

pub(super) struct Converter<'a> {
    pub types: Types<'a>,
    pub mapping: &'a Mapping,
    pub warnings: BTreeSet<String>,
    /// Those of the [ignored paths](Mapping::ignored) that a row has had.
    pub omitted: BTreeSet<String>,
    /// Whether the conversion has refused the last document, and not the type.
    pub has_refused: bool,
    zone: Option<TimeZone>,
    /// The plan that leaves choices as they are, and the one that converts them.
    plans: [Option<Plan>; 2],
    output: Output,
    budget_bytes: usize,
}

impl<'a> Converter<'a> {
    pub fn new(types: Types<'a>, mapping: &'a Mapping, batch_bytes: usize) -> Result<Self> {
        Ok(Self {
            types,
            mapping,
            warnings: BTreeSet::new(),
            omitted: BTreeSet::new(),
            has_refused: false,
            zone: mapping
                .zone
                .as_deref()
                .map(parse_zone)
                .transpose()
                .map_err(invalid)?,
            plans: [None, None],
            output: Output::default(),
            budget_bytes: batch_bytes
                .saturating_mul(BUDGET_FACTOR)
                .saturating_add(BUDGET_BYTES),
        })
    }

    pub fn hints(&self, path: &str) -> Hints<'_> {
        Hints {
            unit: self.mapping.unit(path),
            zone: self.zone.as_ref(),
        }
    }

    pub const fn is_mismatch(&self) -> bool {
        self.output.is_mismatch
    }

    /// Returns the details of the type's refusal of the last document.
    pub fn failure(&self) -> Option<Failure> {
        self.types
            .documents()
            .ok()?
            .failure(Json::unchecked(&self.output.json))
    }

    /// Converts an item of a row.
    pub fn read(
        &mut self,
        item: &Item<'_>,
        cells: &[Cell<'_>],
        id_field: Option<&str>,
    ) -> Result<Read> {
        let is_new = self.plans[0].is_none();
        let mut read = self.attempt(item, cells, id_field, false);
        let losses = |read: &Result<Read>| {
            read.as_ref()
                .map_or(usize::MAX, |read| read.document.ignored.len())
        };
        if losses(&read) > 0 && self.output.has_choices {
            let converted = self.attempt(item, cells, id_field, true);
            if read.is_err() || losses(&converted) < losses(&read) {
                read = converted;
            }
        }
        match read {
            // A type may choose by a value that is not known to be a tag, so the answers for other rows may not hold.
            Err(Error::InvalidJson { .. }) if !is_new => {
                self.plans = [None, None];
                self.read(item, cells, id_field)
            }
            read => {
                read.inspect(|read| record_some(&mut self.warnings, read.warnings.iter().cloned()))
            }
        }
    }

    fn attempt(
        &mut self,
        item: &Item<'_>,
        cells: &[Cell<'_>],
        id_field: Option<&str>,
        converts_choices: bool,
    ) -> Result<Read> {
        self.has_refused = true;
        self.write(item, cells, id_field, converts_choices)?;
        self.has_refused = false;
        self.omitted.append(&mut self.output.omitted);
        let document = self
            .types
            .documents()?
            .read_parsed(Json::unchecked(&self.output.json))?;
        if !document.ignored.is_empty() {
            let fragile: HashSet<_> = self.output.fragile.iter().map(|name| &**name).collect();
            let is_cleared = |path: &&String| {
                path.rsplit('.')
                    .next()
                    .is_some_and(|name| fragile.contains(name))
            };
            if let Some(path) = document.ignored.iter().find(is_cleared) {
                self.has_refused = true;
                return Err(invalid(format_args!(
                    "`{path}` would be lost: its flattened `Option` or its untagged variant lacks \
                     a field, or refuses a value"
                )));
            }
        }
        let warnings = std::mem::take(&mut self.output.warnings);
        Ok(Read {
            document,
            omits_id: self.output.omits_id,
            warnings,
        })
    }

    /// Writes the JSON of a document. Until all of its positions are known, it has probes, and the type is asked.
    fn write(
        &mut self,
        item: &Item<'_>,
        cells: &[Cell<'_>],
        id_field: Option<&str>,
        converts_choices: bool,
    ) -> Result<()> {
        let (types, out) = (self.types, &mut self.output);
        let plan = self.plans[usize::from(converts_choices)]
            .get_or_insert_with(|| Plan::new(types.contents));
        // Each round without an answer tries another probe or spelling.
        let (mut round, mut probes_doubt) = (0, false);
        // The refusals of nulls that are no probe.
        let mut other_nulls = 0;
        loop {
            let context = Context {
                mapping: self.mapping,
                zone: self.zone.as_ref(),
                cells,
                converts_choices,
                id_field,
                probe: [Probe::Bytes, Probe::Float][round % 2],
                probes_doubt,
                spelling: round / 2,
            };
            let mut writer = Writer::new(context, plan, out);
            writer.write(ROOT, item)?;
            writer.null_unless_written(0);
            if out.unknown.is_empty() && out.doubt.is_none() {
                return Ok(());
            }
            let row_bytes = cells.iter().map(|cell| cell.bytes()).sum::<usize>();
            self.budget_bytes = self
                .budget_bytes
                .saturating_sub(out.json.len().max(row_bytes));
            if self.budget_bytes == 0 && !types.is_trusted {
                return Err(Error::limit_exceeded(
                    "the batch has too many fields that serde hides: derive `Fields` for their \
                     types, or import into the folder while no server runs",
                ));
            }
            let answers = types.documents()?.ask(Json::unchecked(&out.json))?;
            if let Some((id, probe)) = out.doubt.filter(|_| probes_doubt) {
                let refusals = answers
                    .iter()
                    .filter(|answer| answer.probe == probe)
                    .count();
                let node = &mut plan[id];
                let takes = Some(
                    refusals.saturating_sub(usize::from(probe == Probe::Null) * other_nulls)
                        < node.choices.len().max(1),
                );
                *if probe == Probe::Null {
                    &mut node.takes_null
                } else {
                    &mut node.takes_text
                } = takes;
                (round, probes_doubt) = (0, false);
            } else if let Some((id, own)) = first_answers(types, out, answers.clone())? {
                plan.learn(id, &own, |name| spelling(name, context.spelling));
                round = 0;
            } else if !out.unknown.is_empty() && round + 1 < 2 * SPELLINGS {
                round += 1;
            } else if out.doubt.is_some() {
                // The doubtful value may have ended the read before the probes.
                (round, probes_doubt) = (0, true);
                other_nulls = answers
                    .iter()
                    .filter(|answer| answer.probe == Probe::Null)
                    .count();
            } else {
                out.unknown
                    .iter()
                    .for_each(|id| plan[*id].target = Target::Unread);
                round = 0;
            }
        }
    }
}

/// Returns the first position that has answers, with all of them.
fn first_answers(
    types: Types<'_>,
    out: &Output,
    mut answers: Vec<Answer>,
) -> Result<Option<(Id, Vec<Answer>)>> {
    let position = |answer: &Answer| match answer.probe {
        Probe::Bytes(id) | Probe::Float(id) => Some(id),
        _ => None,
    };
    let Some(id) = answers
        .iter()
        .filter_map(position)
        .find(|id| out.unknown.contains(id))
    else {
        return Ok(None);
    };
    answers.retain(|answer| position(answer) == Some(id));
    if !answers[0].is_final && answers[0].probe == Probe::Bytes(id) {
        // Some variants refuse bytes without saying what they expect.
        let json = out
            .json
            .replace(&Probe::Bytes(id).to_string(), &Probe::Float(id).to_string());
        let more = types.documents()?.ask(Json::unchecked(&json))?;
        answers.splice(
            ..0,
            more.into_iter()
                .filter(|answer| position(answer) == Some(id)),
        );
    }
    Ok(Some((id, answers)))
}

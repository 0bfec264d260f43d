//! [`Writer`]: one pass over an input, which writes each value as the JSON that the type expects at its position.

mod containers;

use std::collections::BTreeSet;
use std::fmt::Display;

use bonsaidb_core::internal::value::json::{Json, Probe};
use bonsaidb_core::{Error, Result};
use jiff::tz::TimeZone;

use super::extended;
use super::input::{Input, push};
use super::mapping::{Mapping, bad_cell};
use super::number::{Exact, is_json_scalar};
use super::plan::{ANY, Id, Plan};
use super::row::Item;
use super::scalar::Scalar;
use super::target::Target;
use super::time::Hints;
use crate::Cell;
use crate::import::source::Role;

/// The bound on stack use. MongoDB allows 180 levels. Deeper values of plain JSON are not converted.
const DEPTH_MAX: usize = 200;
const WARNINGS_MAX: usize = 20;

/// The results of a pass. Its buffers serve all rows.
#[derive(Default)]
pub(super) struct Output {
    pub json: String,
    /// The positions that have got a probe, because their target is unknown.
    pub unknown: Vec<Id>,
    /// The first position that may or may not take a null, or a text.
    pub doubt: Option<(Id, Probe)>,
    /// The names of the fields whose errors serde discards, and whether there is any such value.
    pub fragile: Vec<String>,
    pub has_choices: bool,
    /// Whether a column of the id is no field.
    pub omits_id: bool,
    pub warnings: Vec<String>,
    /// The paths that are left out on purpose.
    pub omitted: BTreeSet<String>,
    /// Whether the pass has failed at a value of the wrong kind, which the type itself would refuse too.
    pub is_mismatch: bool,
    /// The names on the way to the current value, each after a dot. And the indexes of lists, with their offsets in that text.
    path: String,
    indexes: Vec<(usize, usize)>,
}

/// What a pass leaves unchanged.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub mapping: &'a Mapping,
    pub zone: Option<&'a TimeZone>,
    pub cells: &'a [Cell<'a>],
    /// Whether the values of [choices](super::plan::Node::choices) are converted. A conversion could select another variant.
    pub converts_choices: bool,
    /// The field of a whole document that has its id.
    pub id_field: Option<&'a str>,
    pub probe: fn(Id) -> Probe,
    /// Whether the first [doubt](Output::doubt) gets its probe.
    pub probes_doubt: bool,
    /// The [spelling](super::names::spelling) of hidden fields.
    pub spelling: usize,
}

pub(super) struct Writer<'a> {
    context: Context<'a>,
    plan: &'a mut Plan,
    out: &'a mut Output,
    /// The column of the current value, and the length of the path to its cell.
    column: Option<(usize, usize)>,
    depth: usize,
}

impl<'a> Writer<'a> {
    pub fn new(context: Context<'a>, plan: &'a mut Plan, out: &'a mut Output) -> Self {
        let (mut json, mut path) = (std::mem::take(&mut out.json), std::mem::take(&mut out.path));
        json.clear();
        path.clear();
        *out = Output {
            json,
            path,
            ..Output::default()
        };
        Self {
            context,
            plan,
            out,
            column: None,
            depth: 0,
        }
    }

    /// Appends a value. For a null that the position does not take, it appends nothing.
    pub fn write(&mut self, id: Id, item: &Item<'_>) -> Result<()> {
        if self.depth == DEPTH_MAX {
            let (Item::Value(input), false) = (item, self.is_extended()) else {
                return Err(crate::error::invalid("the value is nested too deep"));
            };
            input.write(&mut self.out.json);
            return Ok(());
        }
        self.depth += 1;
        let id = self.plan[id].same_as.unwrap_or(id);
        match item {
            _ if self.plan[id].target == Target::Unknown => self.probe(id),
            Item::Value(input) => self.value(id, input)?,
            Item::Columns(parts) => self.columns(id, parts)?,
            &Item::Column(column) => {
                self.column = Some((column, self.out.path.len()));
                let input = Input::of_cell(self.context.cells[column]);
                self.value(
                    id,
                    &input.map_err(|reason| self.refusal(&Input::Null, &reason))?,
                )?;
                self.column = None;
            }
        }
        self.depth -= 1;
        Ok(())
    }

    fn probe(&mut self, id: Id) {
        self.out.unknown.push(id);
        push((self.context.probe)(id), &mut self.out.json);
    }

    /// Writes the probe for a doubt, unless the pass has another question. Returns whether it did.
    fn doubt(&mut self, id: Id, probe: Probe) -> bool {
        let is_first = self.out.doubt.is_none();
        self.out.doubt.get_or_insert((id, probe));
        let is_asked = is_first && self.context.probes_doubt;
        if is_asked {
            push(probe, &mut self.out.json);
        }
        is_asked
    }

    fn value(&mut self, id: Id, input: &Input<'_>) -> Result<()> {
        let target = self.target(id, input);
        if let &Input::Json(json) = input
            && extended::may_be_wrapper(json)
            && self.wrapper(id, target, json)?
        {
            return Ok(());
        }
        if (matches!(input, Input::Null) || input.text() == Some(""))
            && self.empty(id, target, input)
        {
            return Ok(());
        }
        match (target, input) {
            (Target::Option, _) => {
                let (inner, start) = (self.plan.element(id), self.out.json.len());
                self.write(inner, &Item::Value(input.clone()))?;
                self.null_unless_written(start);
            }
            (_, &Input::Json(json)) => self.container(id, target, json)?,
            (Target::Any | Target::Unread, _) => self.any(id, target, input)?,
            (Target::Custom, _) => self.custom(id, input),
            // DuckDB's list of texts `[true]` is also JSON.
            (Target::Scalar(Scalar::Text), Input::Bool(flag)) if self.is_untyped() => {
                push(format_args!("\"{flag}\""), &mut self.out.json);
            }
            (Target::Tag | Target::Scalar(Scalar::Text), _) => self.scalar(Scalar::Text, input)?,
            _ => self.converted(id, target, input)?,
        }
        Ok(())
    }

    /// Writes a single value, or the JSON or list that its text holds.
    fn converted(&mut self, id: Id, target: Target, input: &Input<'_>) -> Result<()> {
        let is_list = matches!(target, Target::List(_) | Target::Tuple);
        match (
            self.embedded(input)
                .filter(|json| !is_list || json.as_str() != "{}"),
            target,
        ) {
            (Some(json), _) => self.json(id, json),
            (_, Target::Scalar(scalar)) => self.scalar(scalar, input),
            (_, Target::Enum) => self.scalar(Scalar::Text, input),
            _ if is_list => self.list_text(id, target, input),
            _ => {
                self.out.is_mismatch = true;
                Err(self.refusal(input, "expected a JSON object"))
            }
        }
    }

    /// Returns the target of a position. Among choices, it is the first that takes the value with the least conversion.
    fn target(&mut self, id: Id, input: &Input<'_>) -> Target {
        let node = &self.plan[id];
        if node.choices.is_empty() {
            return node.target;
        }
        self.out.has_choices = true;
        let json = input.json();
        let first = json.and_then(|json| json.as_str().bytes().next());
        let takes = |target: &&Target| match target {
            Target::Scalar(scalar) => scalar
                .write(input, self.hints(), &mut String::new())
                .is_ok(),
            Target::List(_) | Target::Tuple => first == Some(b'['),
            Target::Struct | Target::Map | Target::Enum => first == Some(b'{'),
            _ => false,
        };
        let is_lossy = |target: &&Target| match target {
            Target::Scalar(Scalar::Time(form)) => {
                input.text().is_some()
                    && form.write(input, self.hints(), &mut String::new()).is_err()
            }
            _ => false,
        };
        if let Some(time) = node.choices.iter().find(is_lossy)
            && !node
                .choices
                .iter()
                .any(|other| takes(&other) || matches!(other, Target::Custom | Target::Any))
        {
            return *time;
        }
        match node.choices[..] {
            // The parser of a time may drop a part of it.
            [only] if only.is_temporal() || only == Target::Tag => only,
            [only @ Target::Scalar(Scalar::Text)]
                if input.text().is_some_and(|text| !text.is_empty()) =>
            {
                only
            }
            _ if !self.context.converts_choices => Target::Unread,
            _ => {
                let rank = |target: &&Target| match (target, input) {
                    (Target::Scalar(Scalar::Text), Input::Text(_))
                    | (Target::Scalar(Scalar::Float), Input::Real(_)) => 0,
                    (Target::Scalar(Scalar::Float), Input::Number(digits))
                        if digits.contains('.') =>
                    {
                        0
                    }
                    (Target::Scalar(Scalar::Text), Input::Untyped(text))
                        if json.is_none() && !is_json_scalar(text) =>
                    {
                        0
                    }
                    (Target::Scalar(Scalar::Text), _) | (_, Input::Text(_)) => 3,
                    (
                        Target::Scalar(Scalar::Signed(_) | Scalar::Unsigned(_) | Scalar::Float),
                        _,
                    ) => 1,
                    _ => 2,
                };
                *node
                    .choices
                    .iter()
                    .filter(takes)
                    .min_by_key(rank)
                    .unwrap_or(&node.target)
            }
        }
    }

    /// Writes one of our JSON forms, or a wrapper of Extended JSON. Returns false for another object.
    fn wrapper(&mut self, id: Id, target: Target, json: Json<'_>) -> Result<bool> {
        let is_single = matches!(target, Target::Scalar(_) | Target::List(_));
        let unwrapped = if is_single || self.is_extended() {
            extended::unwrap(json)
        } else {
            Ok(None)
        };
        let unwrapped = unwrapped.map_err(|reason| self.refusal(&Input::Json(json), &reason))?;
        match unwrapped.or_else(|| Some(Input::Bytes(json.bytes()?.into()))) {
            Some(input) => self.write(id, &Item::Value(input))?,
            None if json.is_form() => self.out.json.push_str(json.as_str()),
            None => return Ok(false),
        }
        Ok(true)
    }

    /// Writes a null or empty text as `null`, or as nothing. Returns false if it is the empty value of its target.
    fn empty(&mut self, id: Id, target: Target, input: &Input<'_>) -> bool {
        let is_bytes = self.plan[id]
            .element
            .is_some_and(|one| self.plan[one].target == Target::Scalar(Scalar::Unsigned(8)));
        let can_be_empty = match target {
            Target::List(None)
                if self.plan[id]
                    .element
                    .is_none_or(|one| self.plan[one].target == Target::Unknown) =>
            {
                true
            }
            Target::List(None) => is_bytes,
            Target::Enum => matches!(input, Input::Text(_)) && self.plan.may_be_unnamed(id),
            Target::Any | Target::Unread | Target::Option => matches!(input, Input::Text(_)),
            Target::Custom => {
                matches!(input, Input::Text(_)) && self.plan[id].takes_text != Some(false)
            }
            _ => matches!(target, Target::Scalar(Scalar::Text | Scalar::Bytes)),
        };
        let takes_null = self.plan[id].takes_null;
        match takes_null {
            _ if can_be_empty && matches!(input, Input::Text(_)) => return false,
            // In a flattened `Option` that is `None`, it would count as dropped.
            _ if self.column.is_some()
                && (self.plan[id].target == Target::Unread
                    || (target == Target::Unread && self.plan[id].choices.len() == 1)) => {}
            _ if matches!(target, Target::Option | Target::Any) => self.out.json.push_str("null"),
            Some(true) => self.out.json.push_str("null"),
            None if self.doubt(id, Probe::Null) => {}
            _ => return !can_be_empty || matches!(input, Input::Null),
        }
        true
    }

    fn scalar(&mut self, scalar: Scalar, input: &Input<'_>) -> Result<()> {
        let hints = self.hints();
        if hints.unit.is_some()
            && !Target::Scalar(scalar).is_temporal()
            && self.context.mapping.names_unit(self.path())
        {
            return Err(self.refusal(
                input,
                "it has a `unit`, but its field is not known to be a time or a duration",
            ));
        }
        let written = scalar.write(input, hints, &mut self.out.json);
        self.out.is_mismatch = written.is_err() && !Target::Scalar(scalar).is_temporal();
        written.map_err(|reason| self.refusal(input, &reason))?;
        let fits = |exact: Exact| exact.digits < 1 << 96 && exact.exponent >= -28;
        if scalar == Scalar::Decimal
            && !input
                .digits()
                .and_then(|digits| Exact::parse(&digits))
                .is_some_and(fits)
        {
            self.warn("has more digits than a `Decimal`, which rounds to 28");
        }
        Ok(())
    }

    /// Writes a single value for a type that takes any.
    fn any(&mut self, id: Id, target: Target, input: &Input<'_>) -> Result<()> {
        let is_choice = !self.plan[id].choices.is_empty();
        let role = self.cell_role().filter(|_| !is_choice);
        let embedded = self
            .cell_role()
            .filter(|role| *role != Role::TextField)
            .and_then(|_| self.embedded(input));
        let is_json = self
            .column
            .and_then(|(column, _)| *self.context.mapping.has_json.get(column)?);
        if let Some(json) = embedded {
            if is_json == Some(false) && target == Target::Any {
                self.warn("has both text and JSON, and is stored as both");
            }
            return self.json(ANY, json);
        }
        match input {
            Input::Untyped(_) if role == Some(Role::TextField) => {}
            Input::Untyped(text)
                if is_json == Some(true) || matches!(role, None | Some(Role::Document)) =>
            {
                if is_json_scalar(text) || (text == "null" && role == Some(Role::Field)) {
                    self.out.json.push_str(text);
                    return Ok(());
                } else if role == Some(Role::Field) && target == Target::Any {
                    return Err(self.refusal(
                        input,
                        "earlier rows have numbers or JSON there. Mend it, or import the \
                         whole column as `text`",
                    ));
                }
            }
            _ if target != Target::Any => {}
            Input::Decimal(_) => self.warn("has decimals and no type, so they are stored as text"),
            Input::Bytes(_) => self.warn("has bytes and no type, so they are stored as objects"),
            Input::Real(number) if !number.is_finite() => {
                self.warn("has infinity or NaN and no type, so these are stored as objects");
            }
            _ => {}
        }
        input.write(&mut self.out.json);
        Ok(())
    }

    /// Writes a single value for an unknown visitor. Text is a number or JSON only if the visitor takes no text.
    fn custom(&mut self, id: Id, input: &Input<'_>) {
        let json = input
            .text()
            .and_then(|text| Json::parse(text.as_bytes()).ok());
        match (json, self.plan[id].takes_text) {
            (Some(_), None) if self.doubt(id, Probe::Text) => {}
            (Some(json), Some(false)) => self.out.json.push_str(json.as_str()),
            _ => input.write(&mut self.out.json),
        }
    }

    /// Returns the JSON in a text.
    fn embedded<'i>(&self, input: &'i Input<'_>) -> Option<Json<'i>> {
        match self.cell_role() {
            Some(Role::JsonField) => Json::parse(input.text()?.as_bytes()).ok(),
            _ => input.embedded(),
        }
    }

    /// Writes the JSON of a text. A string in it is not taken for the cell again.
    fn json(&mut self, id: Id, json: Json<'_>) -> Result<()> {
        self.column = self.column.map(|(column, _)| (column, usize::MAX));
        json.indexed(|json| self.write(id, &Item::Value(Input::of_json(json))))
    }

    /// Returns the role of the column, if the current value is a whole cell.
    fn cell_role(&self) -> Option<Role> {
        let (column, length) = self.column.filter(|_| self.out.indexes.is_empty())?;
        (length == self.out.path.len()).then(|| self.context.mapping.columns[column].role)
    }

    pub fn null_unless_written(&mut self, start: usize) {
        if self.out.json.len() == start {
            self.out.json.push_str("null");
        }
    }

    fn is_untyped(&self) -> bool {
        self.column
            .is_some_and(|(column, _)| matches!(self.context.cells[column], Cell::Untyped(_)))
    }

    fn is_extended(&self) -> bool {
        matches!(
            self.context.cells[self.column.map_or(0, |(column, _)| column)],
            Cell::ExtendedJson(_)
        )
    }

    fn path(&self) -> &str {
        self.out.path.get(1..).unwrap_or_default()
    }

    fn hints(&self) -> Hints<'a> {
        Hints {
            unit: self.context.mapping.unit(self.path()),
            zone: self.context.zone,
        }
    }

    fn warn(&mut self, text: impl Display) {
        let warning = format!("`{:.200}` {text}", self.path());
        if self.out.warnings.len() < WARNINGS_MAX && !self.out.warnings.contains(&warning) {
            self.out.warnings.push(warning);
        }
    }

    fn refusal(&self, input: &Input<'_>, reason: &str) -> Error {
        let mut path = self.out.path.clone();
        for (offset, index) in self.out.indexes.iter().rev() {
            path.insert_str(*offset, &format!("[{index}]"));
        }
        let path = path.strip_prefix('.').unwrap_or(&path);
        let nested = format!("`{path:.200}` has {input}: {reason}");
        match self.column {
            Some((column, _)) => {
                let reason = if self.cell_role().is_some() {
                    reason
                } else {
                    &nested
                };
                bad_cell(self.context.mapping, self.context.cells, column, reason)
            }
            None if path.is_empty() => {
                crate::error::invalid(format_args!("the document is {input}: {reason}"))
            }
            None => Error::InvalidJson {
                message: format!("field {nested}"),
                field: Some(path.to_owned()),
            },
        }
    }
}

//! The search for the forms in which a type accepts the cells of a row.
//!
//! An error normally has the path of its field. Within `#[serde(flatten)]` and tagged enums, serde *buffers* the values, and errors
//! have no path. There, a field is tested by putting it first, followed by copies that hold noise: if the error is about a copy, the
//! value has passed.

use bonsaidb_core::internal::catalog::FromJson;
use bonsaidb_core::{Error, Result};

use super::fields::{Field, Object};
use super::form::{EXPECTED_BYTE, Form, Kind, NO_BYTES};
use super::time::{TimeForm, TupleOf};
use super::types::{Codec, message, strip_path};
use crate::Cell;
use crate::error::{invalid, reason};
use crate::import::source::{Column, Role};

const NOISE_DIGITS: &str = "73195804627";
const NOISE: [Form; 2] = [
    Form::Literal("-0.73195804627"),
    Form::Literal(r#""73195804627?""#),
];

/// The knowledge about one field.
#[derive(Clone, Copy, Default)]
struct Learned {
    /// Set after the first row that has text in the field.
    kind: Option<Kind>,
    /// The first form to try, for each [`class`] of cell.
    forms: [Option<Form>; 10],
    is_searched_in_each_row: bool,
}

/// Returns a number that is equal for cells with the same candidates.
fn class(cell: Cell<'_>) -> usize {
    match cell {
        Cell::Missing => 0,
        Cell::Null => 1,
        Cell::Integer(_) => 2,
        Cell::Real(_) => 3,
        Cell::Blob(_) => 4,
        Cell::Json(_) => 5,
        Cell::Text(text) => 6 + usize::from(text.is_empty()),
        Cell::Untyped(text) => 8 + usize::from(text.is_empty()),
    }
}

/// The reader of a table's rows.
pub(super) struct Search<'a> {
    codec: &'a Codec<'a>,
    columns: &'a [Column],
    pub fields: Vec<Field>,
    learned: Vec<Learned>,
    /// The form of each field in the current row.
    forms: Vec<Form>,
    object: Object,
}

impl<'a> Search<'a> {
    pub fn new(codec: &'a Codec<'a>, columns: &'a [Column], fields: Vec<Field>) -> Self {
        Self {
            codec,
            columns,
            learned: vec![Learned::default(); fields.len()],
            forms: Vec::new(),
            fields,
            object: Object::default(),
        }
    }

    /// Converts a row.
    pub fn read(&mut self, cells: &[Cell<'_>]) -> Result<FromJson> {
        let document = self.search(cells)?;
        let mut is_final = true;
        for index in 0..self.fields.len() {
            let field = &self.fields[index];
            if self.learned[index].kind.is_none()
                && matches!(
                    cells[field.column],
                    Cell::Text(text) | Cell::Untyped(text) if !text.is_empty()
                )
                && !document.ignored.contains(&field.path)
            {
                let kind = match (
                    self.columns[field.column].role,
                    self.find_kind(cells, index),
                ) {
                    (Role::JsonField, Kind::Dynamic) => Kind::Json,
                    (_, kind) => kind,
                };
                self.learned[index].kind = Some(kind);
                if kind != Kind::Other {
                    (self.learned[index].forms, is_final) = Default::default();
                }
            }
            if let Some(Kind::Civil(form)) = self.learned[index].kind
                && form.truncates(cells[self.fields[index].column])
            {
                return Err(self.bad_cell(
                    cells,
                    index,
                    "the field cannot hold all parts of this time",
                ));
            }
        }
        if is_final {
            Ok(document)
        } else {
            self.search(cells)
        }
    }

    /// Returns the error for a cell.
    pub fn bad_cell(&self, cells: &[Cell<'_>], index: usize, reason: &str) -> Error {
        let column = self.fields[index].column;
        // Serde's messages repeat the value.
        let expected = reason
            .rfind(", expected ")
            .filter(|_| reason.starts_with("invalid "));
        let reason = expected.map_or(reason, |at| &reason[at + 2..]);
        invalid(format_args!(
            "column `{}` has {}: {reason:.300}",
            self.columns[column].name, cells[column]
        ))
    }

    fn find_kind(&mut self, cells: &[Cell<'_>], index: usize) -> Kind {
        if !matches!(self.forms[index], Form::Plain | Form::Time(_)) {
            return Kind::Other;
        }
        let refusal = message(self.attempt_with(cells, index, &[NO_BYTES]));
        let is_enum =
            |rest: &str| rest.contains("expected a variant") || rest.contains("untagged enum");
        match &*refusal {
            // A UUID takes a list of bytes too, but parses its own text.
            _ if self.forms[index] == Form::Plain && refusal.contains(EXPECTED_BYTE) => {
                if self
                    .attempt_with(cells, index, &[Form::Literal("[]")])
                    .is_ok()
                {
                    Kind::Bytes
                } else {
                    Kind::Other
                }
            }
            _ if strip_path(&refusal, &self.fields[index].path).is_some_and(is_enum) => {
                Kind::Dynamic
            }
            // A buffered enum, or a type that takes any value.
            _ if refusal.ends_with("expected string or map") => Kind::Dynamic,
            "" => Kind::Dynamic,
            _ if refusal.ends_with("expected a date string") => Kind::Civil(TimeForm::Date),
            _ if refusal.ends_with("expected a datetime string") => Kind::Civil(TimeForm::Civil),
            _ if refusal.ends_with("expected a time string") => {
                Kind::Civil(TimeForm::Tuple(TupleOf::Time))
            }
            _ => Kind::Other,
        }
    }

    fn search(&mut self, cells: &[Cell<'_>]) -> Result<FromJson> {
        self.forms.clear();
        for (field, learned) in self.fields.iter().zip(&mut self.learned) {
            let cell = cells[field.column];
            let first = || {
                Form::candidates(cell, learned.kind.unwrap_or(Kind::Other))
                    .next()
                    .unwrap_or(Form::Plain)
            };
            self.forms
                .push(*learned.forms[class(cell)].get_or_insert_with(first));
        }
        let mut is_settled = Vec::new();
        loop {
            let error = match self.attempt(cells) {
                Err(error @ Error::InvalidJson { .. }) => error,
                result => return result,
            };
            is_settled.resize(self.fields.len(), false);
            let text = reason(&error);
            let culprit = match self.named_by(&text) {
                Some(index) if is_settled[index] => return Err(self.bad_cell(cells, index, &text)),
                None => self.find_buffered(cells, &mut is_settled),
                named => named,
            };
            let Some(index) = culprit else {
                return self.last_resort(cells, &text).ok_or(error)?;
            };
            self.fit(cells, index)?;
            is_settled[index] = true;
        }
    }

    /// Returns the field whose path begins a message.
    fn named_by(&self, message: &str) -> Option<usize> {
        let named = (0..self.fields.len())
            .filter(|index| strip_path(message, &self.fields[*index].path).is_some());
        named.max_by_key(|index| self.fields[*index].path.len())
    }

    /// Returns a buffered field that the type reads, and whose value it refuses.
    fn find_buffered(&mut self, cells: &[Cell<'_>], is_settled: &mut [bool]) -> Option<usize> {
        let mut suspects = (0..self.fields.len())
            .filter(|index| self.forms[*index] != Form::Absent)
            .collect::<Vec<_>>();
        suspects.sort_by_key(|index| !self.learned[*index].is_searched_in_each_row);
        suspects.into_iter().find(|&index| {
            if is_settled[index] || !is_noise(&message(self.attempt_with(cells, index, &NOISE))) {
                return false;
            }
            is_settled[index] = true;
            self.refusal(cells, index, self.forms[index], true)
                .is_some()
        })
    }

    /// Chooses the form of a field.
    fn fit(&mut self, cells: &[Cell<'_>], index: usize) -> Result<()> {
        let (cell, kind) = (
            cells[self.fields[index].column],
            self.learned[index].kind.unwrap_or(Kind::Other),
        );
        let first = Form::candidates(cell, kind).next().unwrap_or(Form::Plain);
        let noise = message(self.attempt_with(cells, index, &NOISE));
        let is_buffered = is_noise(&noise) && self.named_by(&noise).is_none();
        let mut refuses_type = false;
        let form = Form::choose(cell, kind, &mut |form| {
            let refusal = self.refusal(cells, index, form, is_buffered);
            refuses_type |= form == first
                && refusal
                    .as_ref()
                    .is_some_and(|text| text.starts_with("invalid type"));
            refusal
        });
        self.forms[index] = form.map_err(|reason| self.bad_cell(cells, index, &reason))?;
        // A result must not depend on earlier rows. A decimal may refuse one text, and must still get the next as text. In another
        // variant of an enum, a buffered field may be a string.
        let is_reusable = match self.forms[index] {
            Form::Number | Form::Bool => refuses_type,
            Form::Time(_) => !is_buffered,
            _ => refuses_type && !is_buffered,
        };
        if is_reusable && !matches!(kind, Kind::Dynamic | Kind::Json) {
            self.learned[index].forms[class(cell)] = Some(self.forms[index]);
        } else {
            self.learned[index].is_searched_in_each_row = true;
        }
        Ok(())
    }

    /// Returns the reason why the type refuses a field in this form.
    fn refusal(
        &mut self,
        cells: &[Cell<'_>],
        index: usize,
        form: Form,
        is_buffered: bool,
    ) -> Option<String> {
        let forms = [form, NOISE[0], NOISE[1]];
        let text = message(self.attempt_with(
            cells,
            index,
            if is_buffered { &forms } else { &forms[..1] },
        ));
        let is_refused = if is_buffered {
            !is_noise(&text)
        } else {
            self.named_by(&text) == Some(index)
        };
        let rest = strip_path(&text, &self.fields[index].path).unwrap_or(&text);
        is_refused.then(|| rest.trim_start_matches([':', ' ', '.']).to_owned())
    }

    /// Handles an error that no value has caused.
    fn last_resort(&mut self, cells: &[Cell<'_>], message: &str) -> Option<Result<FromJson>> {
        let is_missing = |path: &str| {
            message
                .replacen(": missing field `", ".", 1)
                .replacen("missing field `", "", 1)
                .strip_suffix('`')
                == Some(path)
        };
        if let Some(index) = self.fields.iter().position(|field| is_missing(&field.path)) {
            return Some(Err(self.bad_cell(
                cells,
                index,
                "the field is no `Option`, and has no default",
            )));
        }
        // An untagged enum does not tell which value it refuses.
        for (field, form) in self.fields.iter().zip(&mut self.forms) {
            if *form == Form::Plain
                && matches!(cells[field.column], Cell::Text(_) | Cell::Untyped(_))
            {
                *form = Form::Inferred;
            }
        }
        Some(self.attempt(cells)).filter(|attempt| attempt.is_ok() && message.contains("untagged"))
    }

    fn attempt(&mut self, cells: &[Cell<'_>]) -> Result<FromJson> {
        self.attempt_with(cells, usize::MAX, &[])
    }

    /// Offers the row with one field at its start, once in each of `forms`.
    fn attempt_with(
        &mut self,
        cells: &[Cell<'_>],
        index: usize,
        forms: &[Form],
    ) -> Result<FromJson> {
        self.codec.check_budget()?;
        loop {
            let others = self
                .forms
                .iter()
                .copied()
                .enumerate()
                .filter(|(other, _)| *other != index);
            let entries = forms.iter().map(|form| (index, *form)).chain(others);
            let Err(misfit) = self.object.write(&self.fields, cells, entries) else {
                return self
                    .codec
                    .read_object(&self.object.json, &self.object.marks);
            };
            // The cell lacks the form that its column remembers.
            self.codec.spend(&self.object.json)?;
            let kind = self.learned[misfit].kind.unwrap_or(Kind::Other);
            let form = Form::choose(cells[self.fields[misfit].column], kind, &mut |_| None);
            self.forms[misfit] = form.map_err(|reason| self.bad_cell(cells, misfit, &reason))?;
        }
    }
}

fn is_noise(message: &str) -> bool {
    message.contains("duplicate field") || message.contains(NOISE_DIGITS)
}

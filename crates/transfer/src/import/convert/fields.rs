//! The binding of a table's columns to the fields of a type, and the JSON object of a row.

use std::collections::HashSet;

use bonsaidb_core as core;
use serde::{Deserialize, Serialize};

use super::form::{Form, push_quoted};
use super::types::Codec;
use crate::error::invalid;
use crate::import::source::{COLUMNS_MAX, Column, Role};
use crate::{Cell, Error, Result};

/// The size limit of all column names together.
const NAME_BYTES_MAX: usize = 256 << 10;
/// The most parts of a dotted name.
const DEPTH_MAX: usize = 32;

/// The columns of a source, after the options are applied.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::import) struct Mapping {
    pub columns: Vec<Column>,
    /// The indexes of the id's columns, in the order of its fields.
    pub ids: Vec<usize>,
    pub renumbers: bool,
    /// The fields of whole documents that must not be left out.
    pub strict_fields: HashSet<String>,
}

impl Mapping {
    /// Returns the number of cells in a row.
    pub fn width(&self) -> usize {
        self.columns.len().max(1)
    }

    pub fn name_bytes(&self) -> usize {
        self.columns.iter().map(|column| column.name.len()).sum()
    }

    /// Returns whether the documents get the ids that a source with these columns gives them.
    pub fn keeps_ids_of(&self, original: &[Column]) -> bool {
        let ids = (0..original.len())
            .filter(|index| matches!(original[*index].role, Role::Id | Role::IdAndField));
        !self.renumbers && ids.eq(self.ids.iter().copied())
    }

    pub fn check(&self) -> Result<()> {
        let count = |role| {
            self.columns
                .iter()
                .filter(|column| column.role == role)
                .count()
        };
        let mut ids = HashSet::new();
        let problem = if self.columns.len() > COLUMNS_MAX || self.name_bytes() > NAME_BYTES_MAX {
            "a table is limited to 2,000 columns, and their names to 256 KiB"
        } else if !self
            .ids
            .iter()
            .all(|index| *index < self.columns.len() && ids.insert(index))
        {
            "the columns of the id must be distinct"
        } else if count(Role::Document) > 0
            && count(Role::Document) + count(Role::Field) + count(Role::JsonField) > 1
        {
            "a column has whole documents, so the others can only have their ids"
        } else {
            return Ok(());
        };
        Err(Error::Input(problem.to_owned()))
    }
}

/// A column that is a field.
pub(super) struct Field {
    /// The index of the column.
    pub column: usize,
    /// The path as errors have it, such as `address.city`.
    pub path: String,
    /// The parts of the path, as JSON strings.
    pub keys: Vec<String>,
}

impl Field {
    /// Returns the fields of a table. Those of one nested struct are adjacent.
    pub fn bind(codec: &Codec<'_>, mapping: &Mapping) -> core::Result<Vec<Self>> {
        let probe = Probe {
            codec,
            baseline: codec.refusal("{}"),
        };
        // Serde buffers the fields of other types, so a probe may miss them.
        let is_struct = codec.refusal("[]").starts_with("invalid type: a list");
        let is_map = probe.has("\u{1}")
            || codec
                .read(r#"{"\u0001":0}"#)
                .is_ok_and(|read| read.ignored.is_empty());
        let mut fields = Vec::<Self>::new();
        for (column, Column { name, role }) in mapping.columns.iter().enumerate() {
            // `_id` is not a spelling of a field `id` that has its own column.
            let found = probe.find(name).filter(|path| {
                path[0] == *name || mapping.columns.iter().all(|other| other.name != path[0])
            });
            let is_only_id = (is_struct && found.is_none())
                || (is_map && !mapping.renumbers && (found.is_none() || probe.has("\u{1}")));
            if matches!(role, Role::Field | Role::JsonField)
                || (*role == Role::IdAndField && !is_only_id)
            {
                let path = found.unwrap_or_else(|| vec![name.clone()]);
                fields.push(Self {
                    column,
                    path: path.join("."),
                    keys: path.iter().map(|name| quoted(name)).collect(),
                });
            }
        }
        fields.sort_by(|one, other| one.keys.cmp(&other.keys));
        if let Some([one, other]) = fields
            .windows(2)
            .find(|pair| pair[1].keys.starts_with(&pair[0].keys))
        {
            return Err(invalid(format_args!(
                "columns {} and {} are both the field `{}`",
                one.column + 1,
                other.column + 1,
                one.path
            )));
        }
        // A map keeps the order of the columns.
        fields.sort_by_key(|field| {
            if field.keys.len() > 1 {
                usize::MAX
            } else {
                field.column
            }
        });
        Ok(fields)
    }
}

fn quoted(name: &str) -> String {
    let mut json = String::new();
    push_quoted(name, &mut json);
    json
}

/// A test for the names of a type's fields: serde ignores an unknown field, and refuses a known one that is given twice.
struct Probe<'a> {
    codec: &'a Codec<'a>,
    /// The message for an empty object.
    baseline: String,
}

impl Probe<'_> {
    fn has(&self, name: &str) -> bool {
        let message = self
            .codec
            .refusal(&format!("{{{0}:null,{0}:null}}", quoted(name)));
        message != self.baseline && !message.contains("unknown field")
    }

    /// Returns the path of the field that a column names.
    fn find(&self, name: &str) -> Option<Vec<String>> {
        if self.has(name) {
            return Some(vec![name.to_owned()]);
        }
        let mut parts = name
            .splitn(DEPTH_MAX, '.')
            .map(str::to_owned)
            .collect::<Vec<_>>();
        parts[0] = spellings(&parts[0])
            .into_iter()
            .find(|name| self.has(name))?;
        Some(parts)
    }
}

/// Returns a name in the usual cases. Its words end at spaces, `_`, `-`, and before a capital that begins a word.
fn spellings(name: &str) -> [String; 6] {
    let (letters, mut spaced) = (name.chars().collect::<Vec<_>>(), String::new());
    for (index, letter) in letters.iter().enumerate() {
        let follows_word = index > 0 && !letters[index - 1].is_uppercase();
        if letter.is_uppercase()
            && (follows_word
                || letters
                    .get(index + 1)
                    .is_some_and(|next| next.is_lowercase()))
        {
            spaced.push(' ');
        }
        spaced.extend(letter.to_lowercase());
    }
    let words = spaced
        .split([' ', '_', '-'])
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>();
    let capitalized_from = |first: usize| {
        let letters = words.iter().enumerate().flat_map(|(index, word)| {
            word.char_indices()
                .map(move |(at, letter)| (index >= first && at == 0, letter))
        });
        letters
            .map(|(is_capital, letter)| {
                if is_capital {
                    letter.to_ascii_uppercase()
                } else {
                    letter
                }
            })
            .collect()
    };
    [
        name.to_owned(),
        words.join("_"),
        words.concat(),
        words.join("-"),
        capitalized_from(1),
        capitalized_from(0),
    ]
}

/// The JSON of a row, and the offsets of its outermost braces, colons and commas.
#[derive(Default)]
pub(super) struct Object {
    pub json: String,
    pub marks: Vec<usize>,
}

impl Object {
    /// Replaces the object. Fails with the index of a field whose cell does not have its form.
    pub fn write(
        &mut self,
        fields: &[Field],
        cells: &[Cell<'_>],
        entries: impl Iterator<Item = (usize, Form)>,
    ) -> Result<(), usize> {
        self.json.clear();
        self.marks.clear();
        let mut open: &[String] = &[];
        for (index, form) in entries.filter(|(_, form)| !matches!(form, Form::Absent)) {
            let Field { column, keys, .. } = &fields[index];
            let shared = open
                .iter()
                .zip(keys)
                .take_while(|(one, other)| one == other)
                .count();
            self.json.extend(open[shared..].iter().map(|_| '}'));
            for (depth, key) in keys.iter().enumerate().skip(shared) {
                self.punctuate(
                    if depth > shared || self.json.is_empty() {
                        '{'
                    } else {
                        ','
                    },
                    depth,
                );
                self.json.push_str(key);
                self.punctuate(':', depth);
            }
            form.write(cells[*column], &mut self.json).ok_or(index)?;
            open = &keys[..keys.len() - 1];
        }
        if self.json.is_empty() {
            self.punctuate('{', 0);
        }
        self.json.extend(open.iter().map(|_| '}'));
        self.punctuate('}', 0);
        Ok(())
    }

    fn punctuate(&mut self, mark: char, depth: usize) {
        if depth == 0 {
            self.marks.push(self.json.len());
        }
        self.json.push(mark);
    }
}

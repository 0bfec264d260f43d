//! [`Item`]: the input of one document, and the nesting of a table's dotted columns.

use std::borrow::Cow;

use super::input::Input;
use super::mapping::Mapping;
use crate::Cell;

/// The most parts of a dotted name.
const DEPTH_MAX: usize = 32;

/// A document, or a part of one.
#[derive(Clone)]
pub(super) enum Item<'a> {
    Value(Input<'a>),
    /// The cell of the column with this index.
    Column(usize),
    Columns(&'a [Part<'a>]),
}

/// A field of an object.
pub(super) type Entry<'a> = (Cow<'a, str>, Item<'a>);

/// A column, or all of those whose names begin with one word and a dot.
pub(super) struct Part<'a> {
    name: &'a str,
    /// Its columns, at any depth.
    pub columns: Vec<usize>,
    parts: Vec<Self>,
}

impl<'a> Part<'a> {
    /// Groups columns, whose names share their first `depth` words.
    pub fn group(mapping: &'a Mapping, columns: &[usize], depth: usize) -> Vec<Self> {
        let mut all = Vec::<(Self, bool)>::new();
        for &column in columns {
            let mut words = mapping.columns[column]
                .name
                .splitn(DEPTH_MAX, '.')
                .skip(depth);
            let (name, is_nested) = (words.next().unwrap_or_default(), words.next().is_some());
            match all
                .iter_mut()
                .find(|(part, has_parts)| is_nested && *has_parts && part.name == name)
            {
                Some((part, _)) => part.columns.push(column),
                None => all.push((
                    Self {
                        name,
                        columns: vec![column],
                        parts: Vec::new(),
                    },
                    is_nested,
                )),
            }
        }
        for (part, _) in all.iter_mut().filter(|(_, has_parts)| *has_parts) {
            part.parts = Self::group(mapping, &part.columns, depth + 1);
        }
        all.into_iter().map(|(part, _)| part).collect()
    }

    pub fn entry(&self) -> Entry<'_> {
        let item = if self.parts.is_empty() {
            Item::Column(self.columns[0])
        } else {
            Item::Columns(&self.parts)
        };
        (self.name.into(), item)
    }
}

impl Item<'_> {
    /// Returns whether it holds no information.
    pub fn is_null(&self, cells: &[Cell<'_>]) -> bool {
        match self {
            Self::Value(input) => matches!(input, Input::Null),
            Self::Column(column) => cells[*column].is_null(),
            Self::Columns(parts) => parts
                .iter()
                .flat_map(|part| &part.columns)
                .all(|column| cells[*column].is_null()),
        }
    }
}

//! Sort keys: byte strings that compare as the rows of a result do. Each has the key of every sort field, then the id.

use bonsaidb_core as core;
use bonsaidb_core::internal::expr::evaluate::{Column, Row};
use bonsaidb_core::internal::value::append_sort_key;

use crate::views::push_view_key;

/// The total order of a result.
#[derive(Default)]
pub(super) struct SortOrder {
    pub fields: Vec<SortField>,
    pub is_id_descending: bool,
}

pub(super) struct SortField {
    pub column: Column,
    pub descending: bool,
}

/// A sort key, and its parts as ascending key bytes.
pub(super) struct SortPosition {
    pub key: Vec<u8>,
    pub fields: Vec<Vec<u8>>,
    pub id: Vec<u8>,
}

impl SortField {
    /// Appends the part of a sort key for the key bytes of a value.
    #[inline]
    pub fn append(&self, field: &[u8], key: &mut Vec<u8>) {
        match self.column.key_length() {
            Some(_) => key.extend(field.iter().map(|byte| byte ^ mask(self.descending))),
            None => append_sort_key(key, field, self.descending),
        }
    }

    /// Appends the part of a sort key for a row.
    #[inline(always)]
    #[allow(clippy::inline_always)] // A sort calls it for each row.
    pub fn append_row(&self, row: &mut Row<'_>, key: &mut Vec<u8>) -> core::Result<()> {
        let start = key.len();
        row.sort_key(&self.column, key)?;
        if self.descending {
            key[start..].iter_mut().for_each(|byte| *byte = !*byte);
        }
        Ok(())
    }

    /// Takes this field's part off the front of a sort key.
    fn split<'k>(&self, key: &mut &'k [u8]) -> Option<&'k [u8]> {
        let terminated = || Some(key.iter().position(|byte| *byte == mask(self.descending))? + 1);
        let length = self.column.key_length().or_else(terminated)?;
        key.split_off(..length)
    }
}

impl SortOrder {
    /// Ends a sort key.
    #[inline]
    pub fn append_id(&self, id: &[u8], key: &mut Vec<u8>) {
        if self.is_id_descending {
            append_sort_key(key, id, true);
        } else {
            key.extend_from_slice(id);
        }
    }

    /// Returns the part of a sort key with its first `count` fields.
    pub fn prefix<'k>(&self, key: &'k [u8], count: usize) -> &'k [u8] {
        let mut rest = key;
        for field in &self.fields[..count] {
            field.split(&mut rest);
        }
        &key[..key.len() - rest.len()]
    }

    /// Parses a sort key, or returns `None` if it is malformed.
    pub fn parse(&self, key: Vec<u8>) -> Option<SortPosition> {
        let (mut rest, mut fields) = (&key[..], Vec::new());
        for field in &self.fields {
            let is_escaped = field.column.key_length().is_none();
            fields.push(decode(
                field.split(&mut rest)?,
                field.descending,
                is_escaped,
            )?);
        }
        let id = decode(rest, self.is_id_descending, self.is_id_descending)?;
        Some(SortPosition { key, fields, id })
    }
}

fn decode(part: &[u8], descending: bool, is_escaped: bool) -> Option<Vec<u8>> {
    let part = part
        .iter()
        .map(|byte| byte ^ mask(descending))
        .collect::<Vec<_>>();
    if !is_escaped {
        return Some(part);
    }
    // Index entries have the same escapes.
    let mut field = Vec::new();
    push_view_key(&part, &mut field).map(|()| field)
}

const fn mask(descending: bool) -> u8 {
    if descending { 0xff } else { 0 }
}

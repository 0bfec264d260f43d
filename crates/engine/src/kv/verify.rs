//! The integrity check of key-value entries and their expiration index.

use std::ops::ControlFlow;

use bonsaidb_store::{Read, Snapshot, TableId};

use super::entry::Entry;
use super::tables::expiration_row;
use crate::tables::{scan, split_row_key};
use crate::{Error, Result};

/// Returns the key in the expiration index for a stored entry, if it expires.
pub fn expiration(row: &[u8], value: &[u8]) -> Result<Option<Vec<u8>>> {
    let expiration = Entry::decode(row, value)?.expiration;
    Ok(expiration.map(|time| expiration_row(time, row)))
}

/// Calls `found` with each problem. The store itself reports checksum failures.
pub fn verify(
    snapshot: &Snapshot,
    keys: TableId,
    expirations: TableId,
    found: &mut dyn FnMut(String),
) -> Result<()> {
    let mut rows = scan(snapshot, keys)?;
    rows.visit_all(|row, value| {
        let Ok(value) = value else {
            return Ok(ControlFlow::Continue(()));
        };
        let expiration = match expiration(row, value) {
            Err(Error::Damaged { what }) => {
                found(format!("{what} is damaged"));
                None
            }
            expiration => expiration?,
        };
        if let Some(expiration) = expiration
            && !snapshot.visit_value(expirations, &expiration, &mut |_| ())?
        {
            let (_, key) = split_row_key(row).unwrap_or_default();
            found(format!(
                "key `{key}` takes space after it has expired, until it is set again"
            ));
        }
        Ok::<_, Error>(ControlFlow::Continue(()))
    })
}

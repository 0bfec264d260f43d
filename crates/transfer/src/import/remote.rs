//! The calls by which a command without the types imports through a server, and their execution there. They are private to
//! BonsaiDb's own crates, and travel as Pot.

use bonsaidb_core as core;
use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::serialization::{from_slice, to_vec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::batch::{BULK_BATCH_ROWS, Batch};
use super::checkpoint::{Checkpoint, Checkpoints};
use super::commit::{Commit, Existing};
pub use super::commit::{Outcome, Refusal};
use super::convert::Mapping;
use super::destination::{Destination, Typed};
use super::json_lines::Lines;
use super::references::Checked;
use crate::Result;

/// The media type of a call and of its response. Its number changes with their fields, since a server would ignore a new option.
pub const MEDIA_TYPE: &str = "application/vnd.bonsaidb.import.3";

/// The limits of a request. Decoded settings and short lines take many times their size, before any permission is checked.
const SETTINGS_BYTES_MAX: usize = 1 << 20;
const LINES_MAX: usize = 100_000;

/// A function that delivers a call to [`serve`], and returns the response.
pub type Transport<'a> = &'a (dyn Fn(Vec<u8>) -> Result<Vec<u8>> + Sync);

#[derive(Serialize, Deserialize)]
enum Call {
    Checkpoints(String),
    /// The settings are an encoded [`Mapping`] and [`Commit`].
    Store {
        settings: Bytes,
        batch: Batch,
    },
    CheckPage(Option<DocumentId>),
    RaiseIdCounter(String),
    CheckRenumber,
}

/// A collection on a server.
pub(super) struct Remote<'a>(pub Transport<'a>);

impl Remote<'_> {
    fn call<T: DeserializeOwned>(&self, call: &Call) -> Result<T> {
        Ok(from_slice(&self.0(encode(call)?)?).map_err(core::Error::protocol)?)
    }
}

impl Destination for Remote<'_> {
    type Prepared = (Mapping, Batch);

    fn checkpoints(&self, name: &str) -> Result<Option<Checkpoints>> {
        self.call(&Call::Checkpoints(name.to_owned()))
    }

    fn check_renumber(&self) -> Result<()> {
        self.call(&Call::CheckRenumber)
    }

    fn prepare(&self, mapping: &Mapping, batch: Batch) -> Self::Prepared {
        (mapping.clone(), batch)
    }

    fn store(&self, (mapping, batch): &Self::Prepared, commit: Commit) -> Result<Outcome> {
        let settings = encode(&(mapping, commit))?.into();
        self.call(&Call::Store {
            settings,
            batch: batch.clone(),
        })
    }

    fn raise_id_counter(&self, id: &str) -> Result<()> {
        self.call(&Call::RaiseIdCounter(id.to_owned()))
    }

    fn check_page(&self, after: Option<DocumentId>) -> Result<Checked> {
        self.call(&Call::CheckPage(after))
    }
}

/// Runs the deferred reference checks of a collection on a server.
pub fn check_references(transport: Transport<'_>) -> Result<()> {
    Remote(transport).check_references()
}

/// Executes a call with the permissions of `database`.
pub fn serve(
    database: &(impl Service + HasSchema),
    collection: &str,
    call: &[u8],
) -> Result<Vec<u8>> {
    let typed = Typed::find(database, database.schematic(), collection)?;
    match from_slice(call).map_err(core::Error::invalid_request)? {
        Call::Checkpoints(name) => encode(&typed.checkpoints(&name)?),
        Call::RaiseIdCounter(id) => encode(&typed.raise_id_counter(&id)?),
        Call::CheckRenumber => encode(&typed.check_renumber()?),
        Call::CheckPage(after) => encode(&typed.check_page(after)?),
        Call::Store { settings, batch } => {
            if batch.numbers.len() > BULK_BATCH_ROWS || settings.len() > SETTINGS_BYTES_MAX {
                return Err(
                    core::Error::limit_exceeded("the batch has too many rows or settings").into(),
                );
            }
            let (mapping, commit): (Mapping, _) =
                from_slice(&settings).map_err(core::Error::invalid_request)?;
            mapping.check()?;
            encode(&typed.store(&typed.prepare(&mapping, batch), commit)?)
        }
    }
}

/// The options of [`store_lines`].
#[derive(Clone, Copy, Debug)]
pub struct LineOptions {
    pub existing: Existing,
    pub is_atomic: bool,
    pub renumbers: bool,
    pub skips_reference_checks: bool,
}

/// Stores JSON lines as one batch, without a checkpoint.
pub fn store_lines(
    database: &(impl Service + HasSchema),
    collection: &str,
    mut lines: &[u8],
    options: LineOptions,
) -> Result<Outcome> {
    let LineOptions {
        existing,
        is_atomic,
        renumbers,
        skips_reference_checks,
    } = options;
    let (typed, mut batch) = (
        Typed::find(database, database.schematic(), collection)?,
        Batch::default(),
    );
    if renumbers {
        typed.check_renumber()?;
    }
    Lines::new(&mut |row| {
        if batch.numbers.len() == LINES_MAX {
            return Err(
                core::Error::limit_exceeded("a request is limited to 100,000 lines").into(),
            );
        }
        batch.push(row);
        Ok(())
    })
    .read(&mut lines)?;
    let converted = typed.prepare(
        &Mapping {
            renumbers,
            ..Mapping::default()
        },
        batch,
    );
    typed.store(
        &converted,
        Commit {
            existing,
            skips_reference_checks,
            is_atomic,
            end: Checkpoint {
                is_finished: true,
                ..Checkpoint::default()
            },
            ..Commit::default()
        },
    )
}

fn encode(message: &impl Serialize) -> Result<Vec<u8>> {
    Ok(to_vec(message).map_err(core::Error::internal)?)
}

//! The calls by which a command without the types imports through a server, and their execution there. They are private to
//! BonsaiDb's own crates, and travel as Pot.

use bonsaidb_core as core;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::request::Service;
use bonsaidb_core::serialization::{from_slice, to_vec};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::batch::{BATCH_ROWS, Batch};
use super::checkpoint::Checkpoints;
use super::commit::{Commit, Existing};
pub use super::commit::{Outcome, Refusal};
use super::convert::Mapping;
use super::destination::{Destination, Typed};
use super::json_lines::Lines;
use crate::Result;

/// The media type of a call and of its response.
pub const MEDIA_TYPE: &str = "application/vnd.bonsaidb.import";

/// A function that delivers a call to [`serve`], and returns the response.
pub type Transport<'a> = &'a (dyn Fn(Vec<u8>) -> Result<Vec<u8>> + Sync);

#[derive(Serialize, Deserialize)]
enum Call {
    Checkpoints(String),
    Store(Box<(Mapping, Batch)>, Commit),
}

/// A collection on a server.
pub(super) struct Remote<'a>(pub Transport<'a>);

impl Remote<'_> {
    fn call<T: DeserializeOwned>(&self, call: &Call) -> Result<T> {
        Ok(from_slice(&self.0(encode(call)?)?).map_err(core::Error::protocol)?)
    }
}

impl Destination for Remote<'_> {
    type Prepared = Box<(Mapping, Batch)>;

    fn checkpoints(&self, name: &str) -> Result<Option<Checkpoints>> {
        self.call(&Call::Checkpoints(name.to_owned()))
    }

    fn prepare(&self, mapping: &Mapping, batch: Batch) -> Self::Prepared {
        Box::new((mapping.clone(), batch))
    }

    fn store(&self, rows: Self::Prepared, commit: Commit) -> Result<Outcome> {
        self.call(&Call::Store(rows, commit))
    }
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
        Call::Store(rows, commit) => {
            let (mapping, batch) = *rows;
            mapping.check()?;
            if batch.numbers.len() > BATCH_ROWS {
                return Err(core::Error::limit_exceeded("the batch has too many rows").into());
            }
            encode(&typed.store(typed.prepare(&mapping, batch), commit)?)
        }
    }
}

/// The options of [`store_lines`].
#[derive(Clone, Copy, Debug)]
pub struct LineOptions {
    pub existing: Existing,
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
        renumbers,
        skips_reference_checks,
    } = options;
    let (typed, mut batch) = (
        Typed::find(database, database.schematic(), collection)?,
        Batch::default(),
    );
    Lines::new(&mut |row| {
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
        converted,
        Commit {
            existing,
            skips_reference_checks,
            ..Commit::default()
        },
    )
}

fn encode(message: &impl Serialize) -> Result<Vec<u8>> {
    Ok(to_vec(message).map_err(core::Error::internal)?)
}

//! [`Executor`]: the execution of one connection's calls in the owner.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bonsaidb_core::Error;
use bonsaidb_core::internal::request::page::Pages;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::internal::request::{Effect, PAGE_BYTES, Request, Response, Service};
use bonsaidb_core::internal::typed::handle::StorageHandle;
use bonsaidb_wire::{Fault, Identity, KnownTypes, encode};

use super::admission::WriteProof;
use super::call::{Call, DatabaseId, Operation, Process};
use super::requirements::explain;
use crate::Storage;
use crate::auth::SessionHandle;
use crate::catalog::{check_schema_name, is_from_restore};

/// The state of a connection, which has one call at a time.
pub struct Executor {
    /// The rest of the last selection.
    pages: Option<Box<dyn Pages>>,
    types: KnownTypes,
    may_write: bool,
    /// `None` if the guest is this process.
    challenge: Option<Identity>,
    pub storage: Storage,
}

impl Executor {
    pub const fn new(storage: Storage, may_write: bool, challenge: Option<Identity>) -> Self {
        Self {
            challenge,
            pages: None,
            types: KnownTypes::new(4),
            may_write,
            storage,
        }
    }

    /// Returns the encoded response. A panic fails this call alone.
    pub fn execute(&mut self, call: Call) -> Result<Vec<u8>, Fault> {
        let result = catch_unwind(AssertUnwindSafe(|| self.respond(call)));
        let result = result.unwrap_or_else(|_| Err(Error::internal("the request has panicked")));
        let response = match self.challenge {
            Some(_) => result.map_err(name_owner)?,
            None => result?,
        };
        response.ok_or_else(Fault::unknown_types)
    }

    /// Returns `None` if the guest must describe its types first.
    fn respond(&mut self, call: Call) -> Result<Option<Vec<u8>>, Error> {
        self.admit(&call)?;
        let storage = match call.session {
            Some(session) => self.storage.for_session(SessionHandle::fixed(session)),
            None => self.storage.clone(),
        };
        let response = match call.operation {
            Operation::Request(id, request) => {
                let mut database = storage.open_for_guest(id)?;
                if let Some(header) = &call.types {
                    match self
                        .types
                        .learn(header, database.schematic().caller_types())?
                    {
                        Some(types) => database = database.with_caller(types),
                        None => return Ok(None),
                    }
                }
                if let Some(token) = call.token {
                    database = database.with_token(token);
                }
                match request {
                    Request::Select(selection) => self.page(database.scan(selection, PAGE_BYTES)?),
                    request => encode(&database.call(request)?),
                }
            }
            Operation::NextPage => {
                let pages = self.pages.take();
                self.page(pages.ok_or_else(|| Error::protocol("there is no selection"))?)
            }
            Operation::Storage(request) => encode(
                &storage
                    .execute(request)
                    .map_err(|error| explain(&storage, error))?,
            ),
            Operation::Open(name, requirements) => encode(&requirements.check(&storage, &name)?),
            Operation::Messages {
                reader,
                after,
                wait,
            } => {
                let owner = storage
                    .state
                    .sharing
                    .owner()
                    .ok_or(crate::Error::InternalCommunication)?;
                encode(&owner.messages().read(reader, after, wait))
            }
            Operation::Task(task) => Ok(task.run(&storage)?),
        };
        response.map(Some)
    }

    fn admit(&self, call: &Call) -> Result<(), Error> {
        if !self.may_write && call.effect() != Effect::Read {
            return Err(crate::Error::from(bonsaidb_store::Error::ReadOnly).into());
        }
        if let (Some(folder), Some(challenge)) = (call.written_folder(), &self.challenge)
            && !WriteProof::of(&folder, challenge).exists()
        {
            return Err(Error::unsupported(format!(
                "{} owns the storage and makes its backups, but has another folder at that path: \
                 choose one that both processes see",
                Process::current()
            )));
        }
        // A guest may be suspended until the record of its first attempt has expired.
        let age = call.first_sent_at.and_then(|time| time.elapsed().ok());
        if call.token.is_some() && age > Some(WriteToken::RETENTION / 2) {
            return Err(Error::unavailable(
                "the owner of the folder ended during this write, too long ago to tell whether it \
                 was committed",
            ));
        }
        Ok(())
    }

    fn page(&mut self, mut pages: Box<dyn Pages>) -> Result<Vec<u8>, Error> {
        let page = pages.next_page()?.unwrap_or_default();
        self.pages = page.has_more.then_some(pages);
        encode(&Response::Page(page))
    }
}

impl Storage {
    fn open_for_guest(&self, id: DatabaseId) -> Result<crate::Database, Error> {
        let name = &*id.name;
        let database = self
            .catalog()
            .unless_restoring(name, &|| self.open_local(name));
        let database = database.map_err(|error| explain(self, error.into()))?;
        if let Some((epoch, schema)) = &id.origin
            && *epoch != database.state.transaction_log.epoch
        {
            if !is_from_restore(&database.state.store)? {
                return Err(Error::DatabaseNotFound(id.name));
            }
            check_schema_name(name, schema, &database.schematic().name)?;
        }
        database.run_due_steps()?;
        Ok(database)
    }
}

/// Says which process has the other types.
fn name_owner(mut error: Error) -> Error {
    let reason = match &mut error {
        Error::NewerDocument(refusal) => refusal.reason.as_mut(),
        Error::InvalidDocument { reason, .. } => Some(reason),
        _ => None,
    };
    if let Some(reason) = reason {
        *reason = format!(
            "{reason}. The folder is owned by {}: restart that if its release is older",
            Process::current()
        );
    }
    error
}

//! [`Link`]: a guest's pool of connections, and the retries of its calls when the owner changes.

use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use bonsaidb_core::internal::catalog::CallerTypes;
use bonsaidb_core::internal::request::Effect;
use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_core::{Error, Result};
use bonsaidb_wire::{TypesHeader, WriteNumbers};

use super::call::{Call, Operation, Process};
use super::election::Election;
use super::inbox::Inbox;
use super::peer::{Failure, Peer};
use super::requirements::Requirements;
use crate::auth::Subscriptions;
use crate::jobs::Jobs;
use crate::sharing::OwnerLink;
use crate::sync::lock;

/// The most idle connections, and the most concurrent calls of async handles.
const POOL_MAX: usize = 16;
/// The most owners that may end during one call.
const ATTEMPTS_MAX: usize = 1_000;

pub struct Link {
    pub(super) election: Election,
    /// The random id of its writes and of its reads of messages.
    pub(super) id: [u8; 16],
    pub(super) process_id: u32,
    is_read_only: bool,
    idle: Mutex<Vec<Peer>>,
    writes: Mutex<WriteNumbers>,
    /// The number of calls that wait for a change.
    pub(super) waits: AtomicUsize,
    /// Held during a poll that takes the place of such a wait.
    pub(super) polling: Mutex<()>,
    /// The error of the last request for the version of the accounts.
    pub(super) accounts_error: Mutex<Option<Error>>,
    pub(super) inbox: Inbox,
    pub subscriptions: Arc<Subscriptions>,
    /// They stop when the link is closed.
    pub timers: Arc<Jobs>,
    #[cfg(feature = "async")]
    pub(super) permits: Arc<tokio::sync::Semaphore>,
}

/// What the owner must know of a guest's schema before it executes a call.
#[derive(Clone, Copy, Default)]
pub struct Schema<'a> {
    /// With the name of the database.
    pub requirements: Option<(&'a str, &'a Requirements)>,
    pub types: Option<&'a CallerTypes>,
}

impl Link {
    pub(super) fn new(election: Election, first: Peer) -> crate::Result<Self> {
        let (timers, is_read_only) = (
            Arc::new(Jobs::new(1)),
            lock(&election.configuration).read_only,
        );
        Ok(Self {
            election,
            id: crate::control::random()?,
            process_id: std::process::id(),
            is_read_only,
            idle: Mutex::new(vec![first]),
            writes: Mutex::default(),
            waits: AtomicUsize::new(0),
            polling: Mutex::default(),
            accounts_error: Mutex::default(),
            inbox: Inbox::default(),
            subscriptions: Arc::new(Subscriptions::new(Arc::clone(&timers))),
            timers,
            #[cfg(feature = "async")]
            permits: Arc::new(tokio::sync::Semaphore::new(POOL_MAX)),
        })
    }

    /// Executes a call that depends on no schema, and returns its encoded response.
    pub(super) fn call(&self, mut call: Call) -> Result<Vec<u8>> {
        let (response, peer) = self.begin(&mut call, Schema::default())?;
        self.release(peer);
        Ok(response)
    }

    /// Executes a call, and keeps its connection for the caller to [release](Self::release).
    pub(super) fn begin(&self, call: &mut Call, schema: Schema<'_>) -> Result<(Vec<u8>, Peer)> {
        self.check_open()?;
        if call
            .session
            .as_ref()
            .is_some_and(|session| session.id.is_some())
        {
            self.check_accounts()?;
        }
        if self.is_read_only
            && call.effect() != Effect::Read
            && !matches!(call.operation, Operation::Task(_))
        {
            return Err(crate::Error::from(bonsaidb_store::Error::ReadOnly).into());
        }
        if call.effect() != Effect::Transaction || call.token.is_some() {
            return self.retry(call, schema);
        }
        let write = lock(&self.writes).begin();
        call.token = Some(WriteToken {
            client: self.id,
            slot: write.slot,
            number: write.number,
        });
        let result = self.retry(call, schema);
        lock(&self.writes).end(write);
        result
    }

    fn retry(&self, call: &mut Call, schema: Schema<'_>) -> Result<(Vec<u8>, Peer)> {
        let writes = call.effect() != Effect::Read;
        for _ in 0..ATTEMPTS_MAX {
            let is_in_doubt = writes && call.first_sent_at.is_some();
            let unsent = |error| {
                if is_in_doubt {
                    unknown_outcome(&error)
                } else {
                    error
                }
            };
            let mut peer = self.acquire(writes).map_err(|error| unsent(error.into()))?;
            let sent_at = SystemTime::now();
            let result = match peer.open(schema) {
                Ok(()) => peer.call_with_types(call, schema.types),
                Err(Failure::Fault(fault)) => Err(unsent(fault.into()).into()),
                Err(Failure::Lost { .. }) => Err(Failure::Lost {
                    may_have_run: false,
                }),
                Err(Failure::Timeout) => return Err(unsent(self.timeout(&peer.owner))),
            };
            match result {
                Ok(response) => return Ok((response, peer)),
                Err(Failure::Fault(fault)) => {
                    self.release(peer);
                    return Err(match fault.into() {
                        // The database has not opened, so nobody has looked for the earlier attempt.
                        error @ (Error::Storage { .. } | Error::StepFailed(_)) => unsent(error),
                        error => error,
                    });
                }
                Err(Failure::Timeout) if writes => {
                    return Err(unknown_outcome(&self.timeout(&peer.owner)));
                }
                Err(Failure::Timeout) => return Err(self.timeout(&peer.owner)),
                Err(Failure::Lost { may_have_run }) => {
                    self.disconnect();
                    if may_have_run && !call.is_repeatable() {
                        let cause = format!("{} owned the folder, and has ended", peer.owner);
                        return Err(unknown_outcome(&Error::Unavailable(cause)));
                    }
                    call.first_sent_at = call.first_sent_at.or(may_have_run.then_some(sent_at));
                }
            }
        }
        Err(Error::unavailable(
            "each owner of the folder has ended during this call",
        ))
    }

    /// Returns an idle connection, or a new one.
    pub(super) fn acquire(&self, writes: bool) -> crate::Result<Peer> {
        self.check_open()?;
        // A read-only guest proves its right to write only for a backup.
        let idle = (!(writes && self.is_read_only)).then(|| lock(&self.idle).pop());
        idle.flatten()
            .map_or_else(|| self.election.run(writes || !self.is_read_only), Ok)
    }

    pub(super) fn release(&self, peer: Peer) {
        let mut idle = lock(&self.idle);
        if idle.len() < POOL_MAX && self.timers.check_open().is_ok() {
            idle.push(peer);
        }
    }

    /// Drops the idle connections.
    pub(super) fn disconnect(&self) {
        let _dropped_unlocked = std::mem::take(&mut *lock(&self.idle));
    }

    pub(super) fn timeout(&self, Process(process_id, program): &Process) -> Error {
        let (path, process_id, program) =
            (self.election.path.clone(), *process_id, program.clone());
        crate::Error::OwnerTimeout {
            path,
            process_id,
            program,
        }
        .into()
    }

    pub(super) fn check_open(&self) -> crate::Result<()> {
        if self.is_forked() {
            return Err(bonsaidb_store::Error::Forked.into());
        }
        self.timers.check_open()
    }
}

impl Peer {
    /// Has the owner check the requirements, once for each connection.
    fn open(&mut self, schema: Schema<'_>) -> Result<(), Failure> {
        if let Some((name, requirements)) = schema.requirements
            && !self.opened.contains(name)
        {
            self.call(&Call::new(
                Operation::Open(name.to_owned(), requirements.clone()),
                None,
            ))?;
            self.opened.insert(name.to_owned());
        }
        Ok(())
    }

    /// Sends the fingerprint of the types, and their description if the owner asks for it.
    fn call_with_types(
        &mut self,
        call: &mut Call,
        types: Option<&CallerTypes>,
    ) -> Result<Vec<u8>, Failure> {
        let mut send = |is_described| {
            call.types = types
                .map(|types| TypesHeader::new(types, is_described))
                .transpose()?;
            self.call(call)
        };
        match send(false) {
            Err(Failure::Fault(fault)) if fault.is_unknown_types() => send(true),
            result => result,
        }
    }
}

fn unknown_outcome(cause: &Error) -> Error {
    let cause: &dyn std::fmt::Display = match cause {
        Error::Unavailable(text) => text,
        other => other,
    };
    Error::unavailable(format!("the outcome of this change is unknown: {cause}"))
}

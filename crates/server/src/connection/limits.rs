//! Checks of a request's size and database name, before it is decoded.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, KeyValueAction, PubSubAction,
    database_resource_name,
};
use bonsaidb_core::request::Needs;
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::{Fault, decode_prefix};
use tokio::time::Instant;

use super::Connection;
use crate::quota::{Meter, Principal, Quota, Unsent, paced};

/// The limits of an unproven connection: bytes of pending requests, and of unread responses.
const UNPROVEN_PENDING_BYTES: usize = 64 << 10;
const UNPROVEN_UNSENT_BYTES: usize = 256 << 10;
/// The maximum size of a read request's arguments.
pub(super) const READ_BYTES_MAX: usize = 8 << 20;
/// The maximum length of an error text, in characters. A longer error reaches an unproven connection without its
/// detail.
const FAULT_MAX: usize = 2_000;
/// The maximum number of sessions, and of subscribers, per connection.
const HANDLES_MAX: usize = 4_096;

impl Connection {
    /// The quota of the first login, or else that of the address.
    pub(super) fn quota(&self) -> &Arc<Quota> {
        self.identity_permit
            .get()
            .map_or(&self.address_quota, |permit| &permit.0)
    }

    pub(super) fn is_proven(&self) -> bool {
        self.is_proven.load(Ordering::Relaxed)
    }

    /// Marks the connection as proven without a login.
    pub(super) fn prove_anonymous(&self) -> Result<(), Error> {
        if !self.is_proven() {
            let _ = self
                .address_permit
                .set(self.address_quota.admit_connection()?);
            self.prove();
        }
        Ok(())
    }

    pub(super) fn prove_by_login(&self, session: &Session) -> Result<(), Error> {
        if session.identity().is_some() && self.identity_permit.get().is_none() {
            let quota = self
                .server
                .state
                .quotas
                .of(Principal::of(session.identity()));
            let _ = self.identity_permit.set(quota.admit_connection()?);
            self.prove();
        }
        Ok(())
    }

    fn prove(&self) {
        self.is_proven.store(true, Ordering::Relaxed);
        self.server.state.unproven.remove(&self.close_signal);
    }

    /// Returns the meter for a new request.
    pub(super) fn meter(&self) -> Arc<Meter> {
        if self.is_proven() {
            Meter::of(self.quota())
        } else {
            Arc::clone(&self.unproven_meter)
        }
    }

    /// Runs the connection's I/O future within its limits. An offender's is paused, which applies back-pressure.
    pub(super) fn limited<'a, F: Future>(
        &'a self,
        mut driven: Pin<&'a mut F>,
    ) -> impl Future<Output = F::Output> + 'a {
        let pause = || {
            if self.is_proven() || self.client.has_anonymous_rights() {
                None
            } else {
                self.address_quota.offenders_pause()
            }
        };
        paced(pause, move |context| {
            let polled = if self.is_proven() {
                driven.as_mut().poll(context)
            } else {
                let polled = self.unproven_meter.poll(driven.as_mut(), context);
                self.address_quota
                    .charge_without_rights(&self.unproven_meter);
                polled
            };
            let limit = if self.is_proven() {
                self.quota().pending_bytes_each()
            } else {
                UNPROVEN_PENDING_BYTES
            };
            if self
                .driver
                .with_quietly(|connection| connection.limit_pending(limit))
            {
                context.waker().wake_by_ref();
            }
            self.count_buffers();
            polled
        })
    }

    /// Charges unsent responses to the quota, and closes a connection that holds memory without making progress.
    pub(super) fn count_buffers(&self) {
        let mut state = self.lock();
        let unsent = self
            .driver
            .with_quietly(|connection| connection.unsent_bytes());
        Unsent::update(&mut state.unsent, self.quota(), unsent);
        let is_late = state
            .long
            .values()
            .any(|(_, deadline)| deadline.is_some_and(|deadline| deadline < Instant::now()));
        drop(state);
        if is_late || (unsent > UNPROVEN_UNSENT_BYTES && (!self.is_proven() || self.is_revoked())) {
            self.close_signal.notify_one();
        }
    }

    /// Whether the connection has logins, all of them are revoked, and it may do nothing without one.
    pub(super) fn is_revoked(&self) -> bool {
        let sessions = self.client.sessions();
        let mut logins = sessions
            .values()
            .filter(|storage| storage.session().and_then(Session::identity).is_some())
            .peekable();
        !self.client.has_anonymous_rights()
            && logins.peek().is_some()
            && logins.all(|storage| storage.as_blocking().is_revoked())
    }

    /// Shortens an error that repeats long input.
    pub(super) fn shortened(&self, mut fault: Fault) -> Fault {
        if let Some((end, _)) = fault.text.char_indices().nth(FAULT_MAX) {
            fault.text.replace_range(end.., "…");
            if !self.is_proven() {
                fault.detail = Vec::new();
            }
        }
        fault
    }
}

/// Returns the deadline for receiving a large request: 30 seconds, plus one per 256 KiB.
pub(super) fn deadline(length: u32) -> Instant {
    Instant::now() + Duration::from_secs(30 + u64::from(length >> 18))
}

/// Fails if a connection has as many sessions or subscribers as it may.
pub(super) fn check_handles(count: usize, what: &str) -> Result<(), Error> {
    if count >= HANDLES_MAX {
        return Err(Error::limit_exceeded(format!(
            "a connection may have {HANDLES_MAX} {what}"
        )));
    }
    Ok(())
}

/// Checks a long request for a database before its arguments are decoded, which can take 32 times their length.
pub(super) fn authorize(
    storage: &AsyncStorage,
    database: &str,
    request: &[u8],
) -> Result<(), Error> {
    use DatabaseAction::{Document, KeyValue, PubSub};
    use DocumentAction::{Delete, Insert, Overwrite, Update};

    let Some(session) = storage.session() else {
        return Ok(());
    };
    let length = request.len();
    if length > UNPROVEN_PENDING_BYTES {
        Needs::Anything.check(Some(session), database)?;
    }
    if length <= READ_BYTES_MAX {
        return Ok(());
    }
    let keys = KeyValue(KeyValueAction::ExecuteOperation);
    let writes = [
        Document(Insert),
        Document(Update),
        Document(Overwrite),
        Document(Delete),
        keys,
    ];
    let actions: &[DatabaseAction] = match decode_prefix(request) {
        Ok(LongRequest::Transaction) => &writes[..4],
        Ok(LongRequest::TransactionWithKeys) => &writes,
        Ok(LongRequest::KeyOperation | LongRequest::KeyTransaction) => &[keys],
        Ok(LongRequest::Publish) => &[PubSub(PubSubAction::Publish)],
        Err(_) => {
            return Err(Error::limit_exceeded(
                "a request that writes nothing has up to 8 MiB: ask for less at once",
            ));
        }
    };
    session.check_any_within(
        &database_resource_name(database),
        actions.iter().copied().map(BonsaiAction::Database),
    )
}

/// The first variants of [`Request`](bonsaidb_core::request::Request), which alone may be long, without their fields.
#[derive(Debug, serde::Deserialize)]
enum LongRequest {
    Transaction,
    TransactionWithKeys,
    KeyOperation,
    KeyTransaction,
    Publish,
}

/// Fails for a session that may do nothing in a database, with the refusal of `check`. So it cannot learn whether the database exists.
pub(super) fn hide_database(
    storage: &AsyncStorage,
    name: &str,
    check: impl FnOnce() -> Result<(), Error>,
) -> Result<(), Error> {
    let any_right = Needs::Anything.check(storage.session(), name);
    any_right.or_else(|refusal| check().and(Err(refusal)))
}

/// The longest name of a database, which is that of a folder.
const NAME_BYTES_MAX: usize = 255;

/// Checks a database name, and hides the server's internal database.
pub(super) fn check_name(name: &str) -> Result<(), Error> {
    match name {
        crate::hosted::HOSTED => Err(Error::DatabaseNotFound(name.to_owned())),
        _ => check_length(name),
    }
}

/// Keeps a name that no database can have out of errors and logs, except for its beginning.
pub(super) fn check_length(name: &str) -> Result<(), Error> {
    if name.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    let beginning = name.chars().take(32).chain("...".chars());
    Err(Error::DatabaseNotFound(beginning.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_requests_have_the_numbers_of_their_variants() {
        use bonsaidb_core::request::Request;
        // Zeros decode as empty fields.
        let encoded = |number| [&[number][..], &[0; 16]].concat();
        for number in 0..5 {
            let request = decode_prefix::<Request>(&encoded(number)).unwrap();
            let long = decode_prefix::<LongRequest>(&encoded(number)).unwrap();
            assert!(format!("{request:?}").starts_with(&format!("{long:?}(")));
        }
        assert!(decode_prefix::<LongRequest>(&encoded(5)).is_err());
    }

    #[test]
    fn a_name_that_is_too_long_is_refused_and_not_repeated() {
        assert!(check_name(&"x".repeat(NAME_BYTES_MAX)).is_ok());
        let refused = check_name(&"x".repeat(NAME_BYTES_MAX + 1)).unwrap_err();
        assert!(refused.to_string().len() < NAME_BYTES_MAX);
    }
}

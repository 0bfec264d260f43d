//! Early checks of a client request: its size, its database name, its access to that database, and the connection's
//! limit on sessions and subscribers.

use bonsaidb_core::Error;
use bonsaidb_core::connection::{HasSession, Session};
use bonsaidb_core::internal::request::{Needs, Request};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, KeyValueAction, PubSubAction,
    database_resource_name,
};
use bonsaidb_local::AsyncStorage;
use bonsaidb_wire::{decode, decode_prefix};

use super::channel::UNPRIVILEGED_PENDING_BYTES;

/// The maximum size of a read request's arguments.
pub(super) const READ_BYTES_MAX: usize = 8 << 20;
/// The maximum size of a request that may run inline, or stay decoded while it is queued.
pub(super) const SMALL_BYTES: usize = 4 << 10;
/// The maximum number of sessions, and of subscribers, per connection.
const HANDLES_MAX: usize = 4_096;

/// Fails if a connection has reached its limit of sessions or subscribers.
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
    let Some(session) = storage.session() else {
        return Ok(());
    };
    let length = request.len();
    if length > UNPRIVILEGED_PENDING_BYTES {
        Needs::Anything.check(Some(session), database)?;
    }
    if length <= READ_BYTES_MAX {
        return Ok(());
    }
    let request = decode_prefix::<LargeRequest>(request).map_err(|_| {
        Error::limit_exceeded("a read request is limited to 8 MiB: request less data at once")
    })?;
    request.check(session, database)
}

/// Whether a request that begins with `prefix` is a write of a kind that the session may make in the database.
pub(super) fn is_permitted_write(storage: &AsyncStorage, database: &str, prefix: &[u8]) -> bool {
    match decode_prefix(prefix) {
        Ok(LargeRequest::Publish) | Err(_) => false,
        Ok(write) => storage
            .session()
            .is_none_or(|session| write.check(session, database).is_ok()),
    }
}

/// The first variants of [`Request`], which alone may be long, without their fields.
#[derive(Debug, serde::Deserialize)]
enum LargeRequest {
    Write,
    /// It has the writes of its closure.
    ClosureRead,
    Publish,
}

impl LargeRequest {
    /// Fails unless the session may make some request of this kind in the database.
    fn check(&self, session: &Session, database: &str) -> Result<(), Error> {
        use DatabaseAction::{Document, KeyValue, PubSub};
        use DocumentAction::{Delete, Insert, Overwrite, Update};

        let writes = [
            Document(Insert),
            Document(Update),
            Document(Overwrite),
            Document(Delete),
            KeyValue(KeyValueAction::ExecuteOperation),
        ];
        let actions: &[DatabaseAction] = match self {
            Self::Write => &writes,
            Self::ClosureRead => &writes[..4],
            Self::Publish => &[PubSub(PubSubAction::Publish)],
        };
        session.check_any_within(
            &database_resource_name(database),
            actions.iter().copied().map(BonsaiAction::Database),
        )
    }
}

/// Fails for a session that may do nothing in a database, with the refusal of its request. So it cannot learn whether the database exists.
pub(super) fn hide_database(
    storage: &AsyncStorage,
    name: &str,
    request: &[u8],
) -> Result<(), Error> {
    let access = Needs::Anything.check(storage.session(), name);
    access.or_else(|refusal| {
        let request = decode::<Request>(request)?;
        request.needs().check(storage.session(), name)?;
        Err(refusal)
    })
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

/// Rejects an overlong name, and truncates it for errors and logs.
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
        use bonsaidb_core::internal::request::Request;
        // Zeros decode as empty fields.
        let encoded = |number| [&[number][..], &[0; 16]].concat();
        for number in 0..3 {
            let request = decode_prefix::<Request>(&encoded(number)).unwrap();
            let large = decode_prefix::<LargeRequest>(&encoded(number)).unwrap();
            assert!(format!("{request:?}").starts_with(&format!("{large:?}(")));
        }
        assert!(decode_prefix::<LargeRequest>(&encoded(3)).is_err());
    }

    #[test]
    fn a_name_that_is_too_long_is_refused_and_not_repeated() {
        assert!(check_name(&"x".repeat(NAME_BYTES_MAX)).is_ok());
        let refused = check_name(&"x".repeat(NAME_BYTES_MAX + 1)).unwrap_err();
        assert!(refused.to_string().len() < NAME_BYTES_MAX);
    }
}

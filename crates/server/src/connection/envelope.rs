//! Requests of clients that have other servers to turn to: what they say beside the operation, and what they are told beside the answer.

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::Bookmark;
use bonsaidb_core::transaction::WriteToken;
use bonsaidb_core::{Error, networking};
use bonsaidb_local::replication::Call;
use bonsaidb_wire::cluster::{Envelope, is_recorded, is_repeatable_on_any_node};
use bonsaidb_wire::{Request, decode};

use super::Connection;
use super::requests::check_length;

/// A request, out of its envelope if it had one.
pub(super) struct Opened<'a> {
    pub request: Request<'a>,
    /// It has a token if the storage itself sees to it that the write is done once.
    pub call: Call,
    pub wants_bookmark: bool,
}

impl Connection {
    pub(super) fn open<'a>(&self, body: &'a [u8]) -> Result<Opened<'a>, Error> {
        let state = &self.server.state;
        let (mut request, mut call) = (decode::<Request<'_>>(body)?, Call::default());
        check_length(request.database.unwrap_or_default())?;
        let envelope = (request.tag == Envelope::TAG)
            .then(|| decode::<Envelope<'_>>(request.arguments))
            .transpose()?;
        if let Some(envelope) = envelope {
            (request.tag, request.arguments) = (envelope.tag, envelope.arguments);
            (call.level, call.bookmark) = (envelope.level, envelope.bookmark);
        }
        // A client without envelopes does not say so.
        call.is_repeated = envelope.is_none_or(|envelope| envelope.first_server.is_some());
        if call.bookmark.epoch.0 > 0 && call.bookmark.epoch > self.bookmark(None).epoch {
            return Err(Error::unavailable(
                "this node has not heard of a failover that was forced",
            ));
        }
        if let Some(write) = request.write {
            if is_recorded(request.tag)
                || state.node_id().is_some()
                    && is_repeatable_on_any_node(request.tag, request.arguments)
            {
                let client = self.identity.get().copied().unwrap_or_default();
                call.token = Some(WriteToken {
                    client,
                    slot: write.slot,
                    number: write.number,
                });
            } else if envelope
                .and_then(|envelope| envelope.first_server)
                .is_some_and(|first| first != state.identity)
            {
                // Only that server knows what became of it.
                return Err(Error::Networking(networking::Error::Disconnected));
            }
        }
        let wants_bookmark = envelope.is_some() && request.write.is_some();
        Ok(Opened {
            request,
            call,
            wants_bookmark,
        })
    }

    pub(super) fn bookmark(&self, database: Option<&str>) -> Bookmark {
        let storage = self.server.state.storage.as_blocking();
        storage
            .bookmark(database.unwrap_or(ADMIN_DATABASE_NAME))
            .unwrap_or_default()
    }
}

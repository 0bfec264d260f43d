//! The last step of a blocking request: after authorization, it calls the local database engine or pub/sub broker
//! directly, in the caller's thread.

use bonsaidb_core::Result;
use bonsaidb_core::internal::request::page::{Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_engine::write::{PendingWrite, Submitted};

use super::read_ahead::ReadAhead;
use crate::Database;

/// The bottom layer. It runs authorized requests on the calling thread.
pub(super) struct Direct<'a>(pub &'a Database);

impl Direct<'_> {
    /// Waits for the commit of a transaction, and routes it if the storage has become a cluster node meanwhile.
    #[inline]
    pub fn wait(
        &self,
        pending: Result<Submitted, crate::Error>,
        request: Request,
    ) -> Result<Response> {
        match pending.and_then(PendingWrite::wait) {
            Err(error) if self.0.has_joined_cluster(&error) => self.0.call(request),
            applied => Ok(applied?.into()),
        }
    }
}

impl Service for Direct<'_> {
    #[inline]
    fn call(&self, request: Request) -> Result<Response> {
        let database = self.0;
        match request {
            // The most frequent requests skip the engine's dispatch.
            Request::Get(ref collection, ref id) => {
                Ok(database.access().get(collection, id)?.into())
            }
            Request::GetKey(ref namespace, ref key) => {
                Ok(database.access().get_key(namespace.as_deref(), key)?.into())
            }
            Request::Select(selection) => Ok(database.access().select(selection)?.into()),
            Request::Publish(topics, payload) => {
                #[cfg(feature = "shared")]
                if let Some(owner) = database.storage.state.sharing.owner() {
                    owner
                        .messages()
                        .append(&database.state.name, &topics, Some(&payload));
                }
                let relay = &database.state.relay;
                relay.publish_raw_to_all(topics, payload.into_vec());
                Ok(().into())
            }
            Request::CountShards => Ok(Response::Shards(1)),
            Request::Write(ref write) if write.is_of_documents() => {
                self.wait(database.access().submit(write), request)
            }
            Request::Write(mut write) => {
                let repairer = &database.state.housekeeper.repairer;
                let applied = repairer.run_once(|| database.access().write(&mut write));
                Ok(applied?.into())
            }
            request => Ok(database.access().execute(request)?),
        }
    }

    fn scan(&self, selection: Selection, page_bytes: usize) -> Result<Box<dyn Pages>> {
        let cursor = self.0.access().scan(selection)?;
        Ok(Box::new(ReadAhead::new(self.0, cursor, page_bytes)))
    }
}

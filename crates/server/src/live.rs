//! What live answers are made with: what the server gives to all clients.

use std::pin::pin;
use std::sync::Weak;

use bonsaidb_gateway::{Access, Live, Watched, answer};
use bonsaidb_local::AsyncStorage;

use crate::certificates::HOSTED;
use crate::quota::{Meter, Principal};
use crate::server::Shared;
use crate::{Backend, CustomServer};

/// Makes live answers from a storage that may do everything. They do not keep the server open.
pub(crate) fn answers<B: Backend>(storage: AsyncStorage, server: Weak<Shared<B>>) -> Live {
    Live::new(storage, move |storage, request, owner| {
        let server = server.upgrade().map(CustomServer::of);
        let meter = server
            .as_ref()
            .map(|server| Meter::of(&server.shared.quotas.of(Principal::of(owner))))
            .unwrap_or_default();
        Box::pin(async move {
            let access = Access {
                hidden: &[HOSTED],
                tasks: server.as_ref().map(|server| &server.shared.tasks),
                watched: server.as_ref().map(|server| server as &dyn Watched),
                ..Access::default()
            };
            meter.run(pin!(answer(&storage, access, request))).await
        })
    })
}

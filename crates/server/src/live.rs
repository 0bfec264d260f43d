//! The evaluation of live answers, with the access that the server gives to all clients.

use std::sync::Weak;

use bonsaidb_gateway::{Access, Live, Watched, answer};
use bonsaidb_local::AsyncStorage;

use crate::hosted::HOSTED;
use crate::quota::{Meter, Principal};
use crate::state::ServerState;

/// Makes live answers from a storage that may do everything. They do not keep the server open.
pub(crate) fn answers(storage: AsyncStorage, server: Weak<ServerState>) -> Live {
    let for_quotas = server.clone();
    Live::new(
        storage,
        move |storage, request| {
            let server = server.upgrade();

            Box::pin(async move {
                let access = Access {
                    hidden: &[HOSTED],
                    tasks: server.as_ref().map(|server| &server.tasks),
                    watched: server.as_deref().map(|server| server as &dyn Watched),
                    ..Access::default()
                };
                answer(&storage, access, request).await
            })
        },
        move |owner, mut task| {
            let meter = for_quotas
                .upgrade()
                .map(|state| Meter::of(&state.quotas.of(Principal::of(owner))))
                .unwrap_or_default();
            tokio::spawn(async move { meter.run(task.as_mut()).await });
        },
    )
}

//! The conformance suite's fixture for browsers: the host opens each storage, and the page connects by WebSocket.

use bonsaidb_client::url::Url;
use bonsaidb_client::{AsyncClient, AsyncRemoteDatabase};
use bonsaidb_core::async_trait::async_trait;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_testkit::suite::{AsyncFixture, Schemas};

use super::call_host;

/// The fixture for clients in this page.
#[derive(Clone, Copy)]
pub struct Browser {
    is_secure: bool,
}

impl Browser {
    /// A fixture of WebSockets with TLS, or without.
    pub const fn new(is_secure: bool) -> Self {
        Self { is_secure }
    }
}

#[async_trait]
impl AsyncFixture for Browser {
    type Storage = AsyncClient;
    type Database = AsyncRemoteDatabase;

    async fn open(&self, schemas: Schemas) -> AsyncClient {
        assert_eq!(
            schemas,
            Schemas::Current,
            "nothing is kept that could be opened again"
        );
        client(&call_host(
            if self.is_secure {
                "open-secure"
            } else {
                "open"
            },
            b"",
        ))
    }

    fn is_remote(&self) -> bool {
        true
    }

    async fn restricted(&self, _: &AsyncClient, permissions: Permissions) -> AsyncClient {
        let permissions = bonsaidb_core::serialization::to_vec(&permissions)
            .expect("permissions can be serialized");
        client(&call_host("restrict", &permissions))
    }
}

fn client(url: &str) -> AsyncClient {
    let url = Url::parse(url).expect("the host answers with an address");
    AsyncClient::new(url).expect("browsers know WebSockets")
}

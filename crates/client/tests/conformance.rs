//! The conformance suite, run through a client over each network transport.

use std::sync::LazyLock;

use crate::remote::{Remote, TestTransport};
use bonsaidb_client::{BlockingClient, BlockingRemoteDatabase};
use bonsaidb_core::permissions::Permissions;
use bonsaidb_testkit::suite::{AsyncFixture, Fixture, Schemas};
use tokio::runtime::Runtime;

mod pipe {
    bonsaidb_testkit::sample!(
        asynchronous,
        crate::conformance::Remote::by(crate::conformance::TestTransport::Pipe)
    );
}

mod quic {
    bonsaidb_testkit::conformance!(
        asynchronous,
        crate::conformance::Remote::by(crate::conformance::TestTransport::Quic)
    );
}

mod websocket {
    bonsaidb_testkit::sample!(
        asynchronous,
        crate::conformance::Remote::by(crate::conformance::TestTransport::WebSocket)
    );
}

/// The same for blocking programs, whose server runs beside them.
struct Blocking(Remote);

static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());

impl Fixture for Blocking {
    type Storage = BlockingClient;
    type Database = BlockingRemoteDatabase;

    fn open(&self, schemas: Schemas) -> BlockingClient {
        RUNTIME
            .block_on(AsyncFixture::open(&self.0, schemas))
            .into()
    }

    fn is_remote(&self) -> bool {
        true
    }

    fn restricted(&self, storage: &BlockingClient, permissions: Permissions) -> BlockingClient {
        let client = AsyncFixture::restricted(&self.0, storage.as_async(), permissions);
        RUNTIME.block_on(client).into()
    }
}

mod blocking {
    bonsaidb_testkit::sample!(
        blocking,
        crate::conformance::Blocking(crate::conformance::Remote::by(
            crate::conformance::TestTransport::LOCAL
        ))
    );
}

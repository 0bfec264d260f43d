//! A regression test of a blocking client inside a Tokio task. It never yields, so it must not depend on the task's
//! cooperative budget.

use std::sync::mpsc;
use std::time::Duration;

use bonsaidb_client::BlockingClient;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_server::Server;
use tokio::runtime::{Builder, Runtime};

use crate::remote::{TestTransport, permissive_configuration, start_listener};

#[test]
fn many_blocking_requests_in_one_task_complete() {
    let (runtime, folder) = (Runtime::new().unwrap(), tempfile::tempdir().unwrap());
    let server = runtime
        .block_on(Server::open(permissive_configuration(&folder)))
        .unwrap();
    let client =
        runtime.block_on(async { start_listener(&server, TestTransport::Quic).await.build() });
    let client = BlockingClient::from(client.unwrap());
    let (done, finished) = mpsc::channel();
    std::thread::spawn(move || {
        let runtime = Builder::new_current_thread().build().unwrap();
        done.send(runtime.block_on(async { (0..300).all(|_| client.list_databases().is_ok()) }))
    });
    assert_eq!(finished.recv_timeout(Duration::from_secs(60)), Ok(true));
}

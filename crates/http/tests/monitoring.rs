//! Tests of the monitoring endpoints: metrics, health checks and status.

use std::sync::Arc;

use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_http::HttpExt;
use bonsaidb_local::config::Builder;
use bonsaidb_server::{HttpService, Peer, Server, ServerConfiguration, StandardTcpProtocols};
use bonsaidb_testkit::disk::{Faults, FaultyFolder};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

async fn open(folder: &TempDir, disk: &FaultyFolder, permissions: Permissions) -> Server {
    let mut configuration = ServerConfiguration::new(folder.path());
    configuration.storage = configuration.storage.on_folder(Arc::new(disk.clone()));
    let configuration = configuration.default_permissions(permissions);
    Server::open(configuration).await.unwrap()
}

/// Returns the whole response, beginning with `HTTP/1.1` and the status.
pub async fn get(server: &Server, path: &str) -> String {
    let (mut ours, theirs) = tokio::io::duplex(1 << 20);
    let peer = Peer {
        address: "127.0.0.1:50000".parse().unwrap(),
        secure: false,
        protocol: StandardTcpProtocols::Http1,
    };
    let http = server.http();
    tokio::spawn(async move {
        assert!(http.handle_connection(theirs, &peer).await.is_ok());
    });
    let request = format!("GET {path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
    ours.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    ours.read_to_string(&mut response).await.unwrap();
    response
}

#[tokio::test(flavor = "multi_thread")]
async fn request_metrics_need_the_permission_to_list_databases() {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(0));
    let server = open(&folder, &disk, Permissions::allow_all()).await;
    get(&server, "/api/db").await;
    get(&server, "/api/db/secret/docs/secret/secret").await;
    let metrics = get(&server, "/metrics").await;
    assert!(metrics.starts_with("HTTP/1.1 200"), "{metrics}");
    for line in [
        r#"bonsaidb_requests_total{transport="http",operation="GET /db",result="ok"} 1"#,
        concat!(
            r#"bonsaidb_requests_total{transport="http","#,
            r#"operation="GET /db/{database}/docs/{collection}/{id}",result="refused"} 1"#
        ),
        "bonsaidb_writable 1",
    ] {
        assert!(metrics.contains(&format!("\n{line}\n")), "{metrics}");
    }
    assert!(!metrics.contains("secret") && !metrics.contains("_hosted"));
}

#[tokio::test(flavor = "multi_thread")]
async fn anonymous_clients_get_only_health_checks() {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(0));
    let connect = BonsaiAction::Server(ServerAction::Connect);
    let permissions = Permissions::from(Statement::for_any().allowing(&connect));
    let server = open(&folder, &disk, permissions).await;
    for path in ["/metrics", "/api/status"] {
        let refused = get(&server, path).await;
        assert!(refused.starts_with("HTTP/1.1 401"), "{refused}");
        assert!(refused.contains(r#""status":401"#), "{refused}");
    }
    for path in ["/livez", "/readyz"] {
        let reply = get(&server, path).await;
        assert!(reply.starts_with("HTTP/1.1 200"), "{reply}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_a_full_disk_is_live_but_not_ready() {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(0));
    let server = open(&folder, &disk, Permissions::allow_all()).await;
    disk.set_faults(Faults {
        room_bytes: Some(0),
        ..Faults::default()
    });
    let live = get(&server, "/livez").await;
    assert!(live.starts_with("HTTP/1.1 200"), "{live}");
    let ready = get(&server, "/readyz").await;
    assert!(ready.starts_with("HTTP/1.1 503"), "{ready}");
    assert!(ready.ends_with("\r\n\r\nstorage: ok\nlog: ok\ndisk: is full\n"));
    // The check itself counts as a success.
    disk.set_faults(Faults::default());
    let metrics = get(&server, "/metrics").await;
    assert!(!metrics.contains(r#"operation="GET /readyz",result="failed"} 1"#));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_has_the_storage_and_the_server() {
    let (folder, disk) = (tempfile::tempdir().unwrap(), FaultyFolder::new(0));
    let server = open(&folder, &disk, Permissions::allow_all()).await;
    // It expires in thousands of years.
    server.install_self_signed_certificate(false).await.unwrap();
    let status = get(&server, "/api/status").await;
    let (_, status) = status.split_once("\r\n\r\n").unwrap();
    let status = serde_json::from_str::<serde_json::Value>(status).unwrap();
    assert_eq!(status["writing"], "possible");
    assert_eq!(status["connections"]["http"], 1);
    assert_eq!(status["databases"][0]["name"], "_admin");
    assert_eq!(status["databases"].as_array().unwrap().len(), 1);
    assert!(status["uptime_seconds"].is_u64() && status["slowest"].is_array());
}

//! Tests of the commands on a node of a cluster.

use super::*;

/// Leaves a stopped cluster of one node.
async fn create_node(configuration: ServerConfiguration) {
    let server = Server::open(configuration).await.unwrap();
    let address = bonsaidb_testkit::ports::free_address().to_string();
    server.init_cluster(&address).await.unwrap();
    server.close().await.unwrap();
}

#[test]
fn a_forced_failover_without_a_terminal_needs_yes() {
    let folder = tempfile::tempdir().unwrap();
    let mut promote = vec!["cluster", "promote", "810f90f8caab533f", "--leader-is-off"];
    assert!(error(folder.path(), &promote, "y\n").contains("pass `--yes`"));
    promote.push("--yes");
    assert!(error(folder.path(), &promote, "").contains("no server runs"));
}

#[tokio::test(flavor = "multi_thread")]
async fn automatic_failover_is_set_and_shown() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let configuration = || ServerConfiguration::new(folder.join("db.bonsaidb"));
    create_node(configuration()).await;
    let server = Server::open(configuration()).await.unwrap();
    while !folder.join("db.bonsaidb/_control").exists() {
        tokio::task::yield_now().await;
    }
    for (time, is_on) in [("30s", true), ("never", false)] {
        let set = lines(folder, &["cluster", "set", "--failover-after", time], "").concat();
        assert_eq!(set.contains("loses the writes"), is_on, "{set}");
        let status = lines(folder, &["cluster", "status"], "").concat();
        assert_eq!(
            status.contains("automatically after 30s"),
            is_on,
            "{status}"
        );
    }
    server.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_node_installs_a_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    create_node(ServerConfiguration::new(folder.join("db.bonsaidb"))).await;
    let install = ["certificate", "install-self-signed"];
    lines(folder, &install, "");
    let again = String::from_utf8(run(folder, &install, "").stderr).unwrap();
    assert!(again.contains("there is a certificate"), "{again}");
    assert!(error(folder, &["backup", "list", "copies"], "").contains("an empty folder"));
}

#[cfg(feature = "encryption")]
#[tokio::test(flavor = "multi_thread")]
async fn the_control_socket_refuses_invitations_with_an_external_vault_key() {
    use bonsaidb::local::vault::LocalVaultKeyStorage;

    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let configuration = || {
        let keys = LocalVaultKeyStorage::new(folder.join("keys")).unwrap();
        ServerConfiguration::new(folder.join("db.bonsaidb")).vault_key_storage(keys)
    };
    create_node(configuration()).await;
    let server = Server::open(configuration()).await.unwrap();
    while !folder.join("db.bonsaidb/_control").exists() {
        tokio::task::yield_now().await;
    }
    for command in ["init", "add"] {
        assert!(error(folder, &["cluster", command], "").contains("--allow-invitations"));
    }
    // The socket serves cluster administration, and no data.
    assert!(lines(folder, &["cluster", "status"], "")[0].starts_with("Mode"));
    let refused = run(folder, &["admin", "user", "create", "eve"], "");
    assert_eq!(refused.status.code(), Some(6));
    assert!(String::from_utf8_lossy(&refused.stderr).contains("pass `--url`"));
    let socket = format!("bonsaidb+unix://{}/db.bonsaidb/_control", folder.display());
    assert!(!run(folder, &[&socket, "info"], "").status.success());
    server.close().await.unwrap();
}

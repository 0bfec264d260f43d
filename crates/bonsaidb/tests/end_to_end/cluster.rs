//! The test of a three-node cluster of the `bonsaidb` binary.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use bonsaidb::core::connection::StorageConnection;
use bonsaidb_testkit::ports::free_address;

use crate::machine::{Machine, output, wait};

/// Waits until `cluster status` succeeds, and returns what it prints.
fn converged(machine: &Machine) -> String {
    wait(|| output(&mut machine.command("cluster status")))
}

/// Returns the nodes of a quorum, and the token of its administrator.
fn three_nodes() -> ([Machine; 3], String) {
    let mut nodes = [Machine::with_long_path(), Machine::new(), Machine::new()];
    let [first, others @ ..] = &mut nodes;
    first.serve();
    let token = first.create_administrator();
    first.run(&format!("cluster init {}", free_address()));
    let refusal = output(&mut first.command("cluster init 127.0.0.1:1")).unwrap_err();
    assert!(refusal.contains("its port cannot change"), "{refusal}");
    for node in others {
        let printed = first.run("cluster add");
        let join = printed
            .lines()
            .find(|line| line.contains("cluster join"))
            .unwrap();
        node.run(&format!("{join} --reached-at {}", free_address()));
        node.serve();
        converged(first);
    }
    let status = converged(first);
    assert!(
        status.starts_with("Mode quorum") && status.matches("127.0.0.1:").count() == 3,
        "{status}"
    );

    (nodes, token)
}

#[test]
fn three_nodes_survive_the_loss_of_their_leader() {
    let (mut nodes, token) = three_nodes();
    let leader = wait(|| {
        let leader = nodes
            .iter()
            .position(|node| converged(node).contains("leader, this node"));
        leader.ok_or_else(|| "no node leads".to_owned())
    });
    nodes.swap(0, leader);
    let [leader, second, third] = &mut nodes;
    second.log_in("ws", &token).create_user("before").unwrap();
    leader.kill();
    third
        .log_in("bonsaidb", &token)
        .create_user("meanwhile")
        .unwrap();
    let degraded = output(&mut second.command("cluster status")).unwrap_err();
    assert!(degraded.contains("Mode quorum"), "{degraded}");

    leader.serve();
    for node in &nodes {
        converged(node);
        node.expect_users(&["ada", "before", "meanwhile"]);
    }
}

/// Sends a request, and checks the status and a part of the response.
fn get(address: SocketAddr, path: &str, status: u16, part: &str) -> Result<String, String> {
    get_with(address, path, "", status, part)
}

fn get_with(
    address: SocketAddr,
    path: &str,
    headers: &str,
    status: u16,
    part: &str,
) -> Result<String, String> {
    let mut response = String::new();
    let request =
        format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}Connection: close\r\n\r\n");
    let sent = TcpStream::connect(address).and_then(|mut stream| {
        stream.write_all(request.as_bytes())?;
        stream.read_to_string(&mut response)
    });
    sent.map_err(|error| error.to_string())?;
    (response.starts_with(&format!("HTTP/1.1 {status}")) && response.contains(part))
        .then(|| response.clone())
        .ok_or(response)
}

#[test]
#[ignore = "slow: waits for the timeouts of a real cluster"]
fn a_node_without_a_leader_serves_health_checks_and_metrics() {
    let (mut nodes, token) = three_nodes();
    nodes.iter_mut().for_each(Machine::kill);
    let [alone, second, _] = &mut nodes;
    let (address, secure, metrics) = (alone.address, free_address(), free_address());
    alone.spawn(&mut alone.command(&format!(
        "serve -l {address} --http {address} --https {secure} --metrics {metrics}"
    )));
    let login = format!("Authorization: Bearer {token}\r\n");
    let scrape = |part| get_with(address, "/metrics", &login, 200, part);
    let expect_no_leader = || {
        wait(|| get(metrics, "/metrics", 200, "bonsaidb_cluster_has_leader 0"));
        for address in [address, metrics] {
            wait(|| get(address, "/livez", 200, "ok"));
            wait(|| get(address, "/readyz", 503, "leader"));
        }
        // The token may have been revoked meanwhile.
        let public = wait(|| scrape("cannot check logins"));
        let samples = public.lines().filter(|line| line.starts_with("bonsaidb_"));
        assert!(samples.eq(["bonsaidb_cluster_has_leader 0"]), "{public}");
    };
    expect_no_leader();
    for path in ["/api/db", "/admin/"] {
        get(address, path, 503, "urn:bonsaidb:unavailable").unwrap();
    }
    // The client does not trust the certificate, so it has received one.
    wait(|| {
        let url = format!("wss://{secure}");
        let refusal = output(alone.binary().args([&url, "ping"])).unwrap_err();
        refusal
            .contains("peer certificate")
            .then_some(())
            .ok_or(refusal)
    });

    second.serve();
    wait(|| {
        get(address, "/livez", 200, "ok").unwrap();
        get(address, "/readyz", 200, "cluster: ok")
    });
    get(address, "/metrics", 401, "log in").unwrap();
    wait(|| scrape("bonsaidb_cluster_node_up"));
    alone.log_in("ws", &token).create_user("after").unwrap();
    second.kill();
    expect_no_leader();
}

#[test]
fn a_running_cluster_is_backed_up_and_restored_into_another() {
    let [old, new] = &mut [Machine::new(), Machine::new()];
    let (series, port) = (old.home.path().join("series"), new.address.port());
    old.serve();
    new.start(
        new.command(&format!(
            "serve -l [::]:{port} --http [::]:{port} --backups"
        ))
        .arg(new.home.path().join("own")),
    );
    for node in [&old, &new] {
        node.run(&format!("cluster init {}", free_address()));
    }
    let token = old.create_administrator();
    assert_eq!(
        old.run("backup add series --keep 2").trim(),
        "added backup 1"
    );
    assert!(old.run("backup list series").contains("_admin, _hosted"));
    assert!(old.run("backup verify series").contains("all 1 backups"));

    let restore = |options| {
        output(
            new.command(&format!("backup restore {options}"))
                .arg(&series),
        )
    };
    let printed = restore("").unwrap();
    assert!(
        printed.contains("_hosted: skipped") && printed.contains("_admin: restored"),
        "{printed}"
    );
    converged(new);
    new.log_in("bonsaidb", &token).create_user("bob").unwrap();
    let refusal = restore("").unwrap_err();
    assert!(
        refusal.contains("`_admin`") && refusal.contains("--replace"),
        "{refusal}"
    );
    restore("--replace").unwrap();
    assert!(!new.run("admin user list").contains("bob"));
    let certificate =
        |node: &Machine| std::fs::read(node.folder.join("pinned-certificate.der")).ok();
    wait(|| {
        (certificate(old) == certificate(new))
            .then_some(())
            .ok_or_else(String::new)
    });

    // A remote administrator reaches the scheduled backups, and no other folder.
    let remote = |words: &str, folder| {
        let mut command = new.binary();
        command
            .env("BONSAIDB_TOKEN", &token)
            .arg(format!("ws://{}", new.address));
        output(
            command
                .args(words.split(' '))
                .arg(new.home.path().join(folder)),
        )
    };
    remote("backup add", "own").unwrap();
    for (words, folder) in [("backup list", "other"), ("backup add --keep 1", "own")] {
        let refusal = remote(words, folder).unwrap_err();
        assert!(refusal.contains("a remote client may only"), "{refusal}");
    }
    remote("backup restore --replace", "own").unwrap();
}

//! Tests of one server of the `bonsaidb` binary. It knows no schema, so users are its data.

use std::fs::{self, File};

use bonsaidb::core::connection::StorageConnection;

use crate::machine::{Machine, output, wait};

#[test]
fn a_server_takes_clients_and_commands_and_survives_a_kill() {
    let mut machine = Machine::with_long_path();
    machine.serve();
    let token = machine.create_administrator();
    machine
        .log_in("bonsaidb", &token)
        .create_user("by-quic")
        .unwrap();
    machine
        .log_in("ws", &token)
        .create_user("by-websocket")
        .unwrap();
    let users = ["ada", "by-quic", "by-websocket"];
    let second = output(&mut machine.command("serve")).unwrap_err();
    assert!(
        second.contains("a server for this storage already"),
        "{second}"
    );

    machine.run("backup path copy");
    let restored = Machine::new();
    output(
        restored
            .command("restore path")
            .arg(machine.home.path().join("copy")),
    )
    .unwrap();
    restored.expect_users(&users);

    machine.kill();
    assert!(machine.folder.join("_control").exists());
    machine.expect_users(&users);
    machine.serve();
    machine
        .log_in("bonsaidb", &token)
        .create_user("later")
        .unwrap();
    machine.expect_users(&["by-websocket", "later"]);

    let url = format!("ws://{}", machine.address);
    output(
        machine
            .binary()
            .args([&url, "login", "home"])
            .env("BONSAIDB_TOKEN", token),
    )
    .unwrap();
    assert!(
        output(machine.binary().args(["home", "admin", "user", "list"]))
            .unwrap()
            .contains("later")
    );
}

#[test]
fn the_shell_takes_native_paths_and_the_text_files_of_windows() {
    let machine = Machine::new();
    machine.run("admin user create ada");
    let script = machine.home.path().join("script");
    let copy = std::path::Path::new("backups").join("new");
    fs::write(
        &script,
        format!("\u{feff}backup path {}\r\n", copy.display()),
    )
    .unwrap();
    output(
        machine
            .command("shell -d _admin")
            .stdin(File::open(script).unwrap()),
    )
    .unwrap();
    assert!(machine.home.path().join(copy).is_dir());
}

#[cfg(unix)] // The standard library cannot send the console events of Windows.
#[test]
fn a_signal_ends_the_server_and_removes_the_control_socket() {
    for (signal, mut machine) in [
        ("-INT", Machine::new()),
        ("-TERM", Machine::with_long_path()),
    ] {
        machine.serve();
        machine.run("admin user create ada");
        let server = machine.server.as_mut().unwrap();
        let kill = format!("kill {signal} {}", server.id());
        output(std::process::Command::new("sh").args(["-c", &kill])).unwrap();
        assert!(server.wait().unwrap().success());
        assert!(!machine.folder.join("_control").exists());
    }
}

#[test]
fn the_ports_that_the_system_chooses_are_logged_and_linked() {
    let mut machine = Machine::new();
    let options = ["-l", "--http", "--https", "--console", "--metrics"]
        .map(|name| format!("{name} 127.0.0.1:0"));
    machine.spawn(
        machine
            .command(&format!("serve {}", options.join(" ")))
            .env_remove("RUST_LOG"),
    );
    let logged = |listener: &str| {
        wait(|| {
            let log = fs::read_to_string(machine.home.path().join("log")).unwrap();
            let line = log
                .lines()
                .find(|line| line.contains(&format!("serving {listener} ")));
            let port = line.and_then(|line| line.rsplit_once(':')?.1.parse::<u16>().ok());
            port.map(|port| std::net::SocketAddr::from(([127, 0, 0, 1], port)))
                .ok_or(log)
        })
    };
    for listener in ["over HTTP", "over HTTPS", "the console", "metrics"] {
        std::net::TcpStream::connect(logged(listener)).unwrap();
    }
    let link = fs::read_to_string(machine.folder.join("first_administrator.txt")).unwrap();
    assert!(
        link.starts_with(&format!("http://{}/", logged("the console"))),
        "{link}"
    );
    for (scheme, address) in [
        ("ws", logged("over HTTP")),
        ("bonsaidb", logged("over QUIC")),
    ] {
        let mut ping = machine.binary();
        ping.arg(format!("{scheme}://{address}"))
            .arg("-c")
            .arg(machine.folder.join("pinned-certificate.der"));
        output(ping.arg("ping")).unwrap();
    }
}

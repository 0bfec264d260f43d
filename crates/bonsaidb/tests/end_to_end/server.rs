//! Tests of one server of the `bonsaidb` binary. It knows no schema, so users are its data.

use std::fs::{self, File};

use bonsaidb::core::connection::StorageConnection;

use crate::machine::{Machine, output};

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

//! A test of the cluster example: no acknowledged write is lost or duplicated during failovers.

use std::process::Command;

#[test]
fn no_acknowledged_write_is_lost_when_servers_are_killed_or_paused() {
    let output = Command::new(env!("CARGO_BIN_EXE_cluster"))
        .arg("16")
        .output()
        .unwrap();
    let [printed, complained] =
        [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    assert!(output.status.success(), "{printed}{complained}");
    assert!(printed.contains("was killed"), "{printed}");
    assert!(printed.contains(" 0 lost, 0 twice"), "{printed}");
}

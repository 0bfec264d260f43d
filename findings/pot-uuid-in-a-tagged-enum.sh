#!/usr/bin/env bash
# pot 3.0.1 with uuid 1.29.1: inside an internally tagged enum, a UUID reads back unless its 16 bytes happen to be UTF-8. Pot stores bytes
# and text alike, and shows serde such bytes as text. About one random UUID in 16,000 is of this kind.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
mkdir src
cat >Cargo.toml <<'TOML'
[package]
name = "finding"
edition = "2021"

[dependencies]
pot = "=3.0.1"
serde = { version = "=1.0.229", features = ["derive"] }
uuid = { version = "=1.29.1", features = ["serde"] }
TOML
cat >src/main.rs <<'RUST'
use uuid::{uuid, Uuid};

#[derive(serde::Serialize, serde::Deserialize)]
#[serde(tag = "type")]
enum Event {
    Seen { user: Uuid },
}

fn main() {
    for user in [uuid!("11223344-5566-47c2-a941-0a0b0c0d0eff"), uuid!("11223344-5566-47c2-a941-0a0b0c0d0e0f")] {
        let bytes = pot::to_vec(&Event::Seen { user }).unwrap();
        println!("{user} reads back: {}", pot::from_slice::<Event>(&bytes).is_ok());
    }
}
RUST
cargo run --quiet | tee seen
diff - seen <<'SEEN'
11223344-5566-47c2-a941-0a0b0c0d0eff reads back: true
11223344-5566-47c2-a941-0a0b0c0d0e0f reads back: false
SEEN

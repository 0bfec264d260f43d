#!/usr/bin/env bash
# pot 3.0.1 reads a stored `true` as a `String` without an error. The text is the name of the second field of the document, since the
# argument of the atom is taken for a reference to a symbol.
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
TOML
cat >src/main.rs <<'RUST'
#[derive(Debug, serde::Serialize, serde::Deserialize)]
struct User<T> {
    id: u8,
    nickname: String,
    admin: T,
}

fn main() {
    let bytes = pot::to_vec(&User { id: 1, nickname: "ada".into(), admin: true }).unwrap();
    println!("{:?}", pot::from_slice::<User<String>>(&bytes));
}
RUST
cargo run --quiet | tee seen
diff - seen <<'SEEN'
Ok(User { id: 1, nickname: "ada", admin: "nickname" })
SEEN

#!/usr/bin/env bash
# pot 3.0.1 tells field names apart by their address alone. Two names that are slices of one string and begin at the same byte are
# written as the same name, without an error. serde_json writes both.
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
serde = "=1.0.229"
serde_json = "=1.0.154"
TOML
cat >src/main.rs <<'RUST'
use serde::ser::{Serialize, SerializeStruct, Serializer};

static NAMES: &str = "price_net";

struct Item;

impl Serialize for Item {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut fields = to.serialize_struct("Item", 2)?;
        fields.serialize_field(&NAMES[..5], &119)?;
        fields.serialize_field(NAMES, &100)?;
        fields.end()
    }
}

fn main() {
    println!("json: {}", serde_json::to_string(&Item).unwrap());
    let bytes = pot::to_vec(&Item).unwrap();
    println!("pot: {}", pot::from_slice::<pot::Value>(&bytes).unwrap());
}
RUST
cargo run --quiet | tee seen
diff - seen <<'SEEN'
json: {"price":119,"price_net":100}
pot: {price: 119, price: 100}
SEEN

#!/usr/bin/env bash
# With the feature `raw_value`, which any crate of a program can enable, serde_json 1.0.154 does not read every `Value` back. An object
# whose first key is `$serde_json::private::RawValue` becomes the JSON in that field's text, or an error. The program uses no `RawValue`.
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
serde_json = "=1.0.154"
TOML
cat >src/main.rs <<'RUST'
use serde_json::{json, Value};

fn main() {
    for field in [json!("[1]"), json!(1)] {
        let text = json!({ "$serde_json::private::RawValue": field }).to_string();
        match text.parse::<Value>() {
            Ok(value) => println!("{value}"),
            Err(error) => println!("{error}"),
        }
    }
}
RUST
{ cargo run --quiet && cargo run --quiet --features serde_json/raw_value; } | tee seen
diff - seen <<'SEEN'
{"$serde_json::private::RawValue":"[1]"}
{"$serde_json::private::RawValue":1}
[1]
invalid type: integer `1`, expected raw value at line 1 column 35
SEEN

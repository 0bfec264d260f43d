#!/usr/bin/env bash
# With the `porter` tokenizer, FTS5 of SQLite 3.54.1 stems the prefix of a query as if it were a word, and Porter's rules change a final y
# to i. So `pay*` misses "payment" and finds "paint", and `key*` misses "keyboard", although the index has both unchanged. One letter
# fewer or more finds them.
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
libsqlite3-sys = "=0.39.1"
rusqlite = { version = "=0.41.1", features = ["bundled"] }
TOML
cat >src/main.rs <<'RUST'
fn main() -> rusqlite::Result<()> {
    let db = rusqlite::Connection::open_in_memory()?;
    db.execute_batch(
        "CREATE VIRTUAL TABLE words USING fts5(word, tokenize = porter);
         CREATE VIRTUAL TABLE terms USING fts5vocab(words, row);
         INSERT INTO words VALUES ('payment'), ('paint'), ('keyboard')",
    )?;
    let terms: String = db.query_row("SELECT group_concat(term) FROM terms", [], |row| row.get(0))?;
    println!("{} {terms}", rusqlite::version());
    for query in ["pa*", "pay*", "paym*", "ke*", "key*", "keyb*"] {
        let found: String = db.query_row("SELECT json_group_array(word) FROM words(?)", [query], |row| row.get(0))?;
        println!("{query} {found}");
    }
    Ok(())
}
RUST
cargo run --quiet | tee seen
diff - seen <<'SEEN'
3.54.1 keyboard,paint,payment
pa* ["payment","paint"]
pay* ["paint"]
paym* ["payment"]
ke* ["keyboard"]
key* []
keyb* ["keyboard"]
SEEN

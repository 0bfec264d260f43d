//! An example of full-text search: stems, phrases, snippets and search as you type, in a dictionary.
//!
//! ```sh
//! cargo run --features search --bin dictionary                      # a tour
//! cargo run --features search --bin dictionary -- 'friend* -ship'   # your own queries
//! ```
//!
//! `entries.tsv` has the first paragraph of some entries of *The Devil's Dictionary* (Ambrose Bierce, 1911, public
//! domain), from Debian's package `dict-devil`. `--file PATH` before the queries reads other lines of
//! `word<TAB>definition`, such as the 273,000 that `tools/bench-search/fetch-corpus` prints. Use `--release` for those.

use anyhow::{Context, Result, bail};
use bonsaidb::core::search::Snippet;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "entries")]
#[search(word ^ 3, definition, language = english)]
struct Entry {
    word: String,
    definition: String,
}

const TOUR: [(&str, &str); 7] = [
    ("Words match in any form and order", "pockets picking"),
    ("A headword counts three times", "friendship"),
    ("A phrase", "\"a person who\""),
    ("Alternatives", "coward OR egotist"),
    ("An excluded word", "ear -instrument"),
    ("A prefix in one field", "word:law*"),
    ("Any text is a valid query", "(CÁNNON!! \"national"),
];

fn main() -> Result<()> {
    let arguments = std::env::args().skip(1).collect::<Vec<_>>();
    let (text, queries) = match &arguments[..] {
        [option, path, queries @ ..] if option == "--file" => {
            let text = std::fs::read_to_string(path);
            (
                text.with_context(|| format!("cannot read {path}"))?,
                queries,
            )
        }
        [option, ..] if option.starts_with("--") => {
            bail!("usage: dictionary [--file PATH] [QUERY]..")
        }
        queries => (include_str!("entries.tsv").to_owned(), queries),
    };
    let folder = tempfile::tempdir()?;
    let db = Database::open::<Entry>(StorageConfiguration::new(folder.path()))?;
    import(&db, &text)?;
    if queries.is_empty() {
        return tour(&db);
    }
    queries
        .iter()
        .try_for_each(|query| show(&db, "Search", query))
}

fn import(db: &Database, text: &str) -> Result<()> {
    let mut entries = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let (word, definition) = line
            .split_once('\t')
            .with_context(|| format!("line {number} has no tab"))?;
        entries.push(Entry {
            word: word.to_owned(),
            definition: definition.to_owned(),
        });
    }
    for batch in entries.chunks(1_000) {
        Entry::push_all(batch.to_vec(), db)?;
    }
    println!("{} entries", entries.len());
    Ok(())
}

fn tour(db: &Database) -> Result<()> {
    for (heading, query) in TOUR {
        show(db, heading, query)?;
    }

    println!("\nAs you type:");
    for typed in ["te", "tele", "teles"] {
        let hits = Entry::search(db, typed).as_you_type().limit(5).hits()?;
        let words = hits.into_iter().map(|hit| hit.document.contents.word);
        println!("  {typed:5}  {}", words.collect::<Vec<_>>().join(", "));
    }

    Entry {
        word: "backup".to_owned(),
        definition: "The copy that was to be made tomorrow.".to_owned(),
    }
    .push_into(db)?;
    show(db, "An entry that was added just now", "copies tomorrow")
}

/// Prints the best hits with their scores.
fn show(db: &Database, heading: &str, query: &str) -> Result<()> {
    let search = Entry::search(db, query).with_exclusions();
    let count = search.clone().count()?;
    println!("\n{heading}: {query}  ({count} found)");
    for hit in search.snippets(16).limit(5).hits()? {
        let fields = hit.snippets.iter().map(bracketed).collect::<Vec<_>>();
        println!("  {:5.2}  {}", hit.score, fields.join(": "));
    }
    Ok(())
}

/// Puts the matches in brackets. A web page would use `Snippet::to_html`.
fn bracketed(snippet: &Snippet) -> String {
    let mut line = String::new();
    line.extend(snippet.is_cut_before.then_some('…'));
    for (text, is_match) in snippet.parts() {
        line.extend(if is_match {
            ["[", text, "]"]
        } else {
            ["", text, ""]
        });
    }
    line.extend(snippet.is_cut_after.then_some('…'));
    line
}

//! An example of the built-in command line and server: a note-taking program whose `main` is one line.
//!
//! ```text
//! notes add notes '{"text": "Water the tree", "color": "green"}'
//! notes list notes
//! notes search notes trees
//! notes query notes/by-color --group
//! notes serve
//! notes help
//! ```

use std::process::ExitCode;

use bonsaidb::core::schema::Collection;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(color, reduce = count)]
#[search(text, language = english)]
struct Note {
    text: String,
    #[serde(default)]
    color: String,
}

fn main() -> ExitCode {
    bonsaidb::cli::main::<Note>("notes")
}

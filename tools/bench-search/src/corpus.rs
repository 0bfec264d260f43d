//! The documents, and the number of documents that have each word.

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use crate::Result;

pub const TEAMS: u32 = 200;
const ENTRIES_MIN: usize = 50_000;

#[derive(Clone)]
pub struct Entry {
    /// The line of the corpus, from 0.
    pub id: u32,
    pub team: u32,
    pub title: String,
    pub body: String,
}

pub struct Corpus {
    pub path: PathBuf,
    pub entries: Vec<Entry>,
    frequencies: HashMap<String, usize>,
}

impl Corpus {
    pub fn load(path: &Path) -> Result<Self> {
        let entries = read(path)?.collect::<Result<Vec<_>>>()?;
        if entries.len() < ENTRIES_MIN {
            return Err(format!("{} needs at least {ENTRIES_MIN} lines", path.display()).into());
        }
        let mut frequencies = HashMap::new();
        for entry in &entries {
            let body = entry.body.to_lowercase();
            let mut words = alphanumeric_runs(&body).collect::<Vec<_>>();
            words.sort_unstable();
            words.dedup();
            for word in words {
                *frequencies.entry(word.to_owned()).or_default() += 1;
            }
        }
        Ok(Self {
            path: path.to_owned(),
            entries,
            frequencies,
        })
    }

    /// The number of bodies with this word, without stemming.
    pub fn frequency(&self, word: &str) -> usize {
        self.frequencies.get(word).copied().unwrap_or(0)
    }
}

/// Streams the entries of a file.
pub fn read(path: &Path) -> Result<impl Iterator<Item = Result<Entry>>> {
    let file = File::open(path).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(BufReader::new(file).lines().zip(0..).map(|(line, id)| {
        let line = line?;
        let (title, body) = line
            .split_once('\t')
            .ok_or("a line of the corpus has no tab")?;
        Ok(Entry {
            id,
            team: id % TEAMS,
            title: title.to_owned(),
            body: body.to_owned(),
        })
    }))
}

/// The words of a text, as FTS5 and tantivy split it.
pub fn alphanumeric_runs(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty())
}

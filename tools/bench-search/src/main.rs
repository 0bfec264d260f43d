//! The benchmark of full-text search, beside SQLite's FTS5 and tantivy. It needs Linux, and prints the tables of
//! `docs/reference/benchmarks/search.md`, which describes the method.

mod corpus;
mod engine;
mod instance;
mod process;
mod query;
mod ranking;
mod report;
mod searches;
mod writes;

use std::path::PathBuf;
use std::process::ExitCode;

use corpus::Corpus;
use engine::{Layout, System};
use instance::Instance;
use report::Report;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

const USAGE: &str = "usage: bonsaidb-bench-search CORPUS [--only WORD,..] [--rounds N]
  CORPUS    the output of `fetch-corpus`
  --only    parts: build, queries, updates, inserts, teams; and ranking, which runs only if it is \
      named
            systems: bonsaidb, fts5, tantivy, tantivy-flat; unless they are named, the last two \
                skip updates, inserts and teams
  --rounds  repeats the measurements, and prints their medians";
const PARTS: [&str; 6] = ["build", "queries", "ranking", "updates", "inserts", "teams"];

struct Options {
    corpus: PathBuf,
    parts: Vec<String>,
    systems: Vec<System>,
    /// The systems of the parts `updates`, `inserts` and `teams`.
    writers: Vec<System>,
    rounds: usize,
}

impl Options {
    fn parse(arguments: &[String]) -> Option<Self> {
        let (corpus, rest) = arguments
            .split_first()
            .filter(|(first, _)| !first.starts_with('-'))?;
        let mut options = Self {
            corpus: corpus.into(),
            parts: Vec::new(),
            systems: Vec::new(),
            writers: vec![System::Bonsai, System::Fts5],
            rounds: 1,
        };
        for pair in rest.chunks(2) {
            match (pair[0].as_str(), pair.get(1)?) {
                ("--rounds", rounds) => options.rounds = rounds.parse().ok()?,
                ("--only", words) => {
                    for word in words.split(',') {
                        if PARTS.contains(&word) {
                            options.parts.push(word.to_owned());
                        } else {
                            options.systems.push(System::named(word)?);
                        }
                    }
                }
                _ => return None,
            }
        }
        if options.systems.is_empty() {
            options.systems = System::ALL.to_vec();
        } else {
            options.writers.clone_from(&options.systems);
        }
        Some(options)
    }

    fn has(&self, part: &str) -> bool {
        (self.parts.is_empty() && part != "ranking") || self.parts.iter().any(|name| name == part)
    }
}

fn main() -> ExitCode {
    let arguments = std::env::args().skip(1).collect::<Vec<_>>();
    let result = match arguments.split_first() {
        Some((first, rest)) if first == process::CHILD => process::run_child(rest),
        _ => Options::parse(&arguments).map_or(Err(USAGE.into()), |options| run(&options)),
    };
    if let Err(error) = result {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run(options: &Options) -> Result {
    let corpus = Corpus::load(&options.corpus)?;
    let mut report = Report::new(&options.systems);
    let mut rankings = String::new();
    for round in 0..options.rounds {
        if ["build", "queries", "ranking", "updates"]
            .iter()
            .any(|part| options.has(part))
        {
            report.table("building");
            let mut instances =
                Instance::build_all(&options.systems, Layout::Whole, &corpus, &mut report)?;
            if options.has("queries") {
                searches::all_kinds(&instances, &corpus, &mut report)?;
            }
            if options.has("ranking") && round == 0 {
                rankings = ranking::compare(&instances, &corpus)?;
            }
            if options.has("updates") {
                instances.retain(|instance| options.writers.contains(&instance.system));
                writes::updates(instances, &corpus, &mut report)?;
            }
        }
        if options.has("inserts") {
            writes::inserts(&options.writers, &corpus, &mut report)?;
        }
        if options.has("teams") {
            searches::teams(&options.writers, &corpus, &mut report)?;
        }
    }
    println!(
        "{} documents; SQLite {}; {}",
        corpus.entries.len(),
        rusqlite::version(),
        tantivy::version_string()
    );
    print!("{report}{rankings}");
    Ok(())
}

//! The comparison of the top ten of the systems.
//!
//! A direct computation starts with BonsaiDb's rules, and must give BonsaiDb's hits and scores. It then adopts the rules
//! of a peer one at a time. If it ends with the peer's hits and scores, these rules explain all differences.

mod model;

use bonsaidb_search::Analyzer;
use model::{Model, Rule, Tokens};

use crate::Result;
use crate::corpus::{Corpus, alphanumeric_runs};
use crate::engine::{Hit, System, TOP, fts5, tantivy};
use crate::instance::Instance;
use crate::query::{Kind, Query};
use crate::report::{header, line};

const KINDS: [Kind; 5] = [
    Kind::Rare,
    Kind::Common,
    Kind::TwoCommon,
    Kind::Phrase(2),
    Kind::Or,
];
const QUERIES: usize = 100;
const RELATIVE_TOLERANCE: f64 = 1e-5;

/// Returns a Markdown table with the share of each system's hits that the computation has in its top ten.
pub fn compare(instances: &[Instance], corpus: &Corpus) -> Result<String> {
    eprintln!("comparing the rankings");
    let queries = KINDS.map(|kind| kind.sample(corpus, &corpus.entries, QUERIES));
    let words = queries
        .iter()
        .flatten()
        .flat_map(|query| &query.words)
        .map(String::as_str)
        .collect::<Vec<_>>();
    let analyzer = Analyzer::new(Some("english"))?;
    let our_stems = |words: &[&str]| {
        Ok(words
            .iter()
            .map(|word| analyzer.words(word).swap_remove(0).0.stem)
            .collect())
    };
    let our_tokens = Tokens::new(&corpus.entries, |text| {
        let mut words = Vec::new();
        analyzer.split(text, |range| words.push(&text[range]));
        words
    });
    let their_tokens = Tokens::new(&corpus.entries, |text| alphanumeric_runs(text).collect());
    let ours = Model::new(&our_tokens, &words, our_stems)?;
    let retokenized = Model::new(&their_tokens, &words, our_stems)?;

    let columns = KINDS
        .into_iter()
        .map(Kind::name)
        .chain(["queries with equal scores".to_owned()]);
    let mut table = header("hits in common, %", columns);
    for instance in instances
        .iter()
        .filter(|instance| instance.system != System::TantivyFlat)
    {
        let mut comparison = Comparison::new(instance, &queries, &mut table)?;
        let differing = comparison.row(
            &format!("**{}** and our rules", instance.system.name()),
            &ours,
            &[],
        );
        let (theirs, steps) = match instance.system {
            System::Bonsai if differing.is_empty() => continue,
            System::Bonsai => {
                return Err(format!("BonsaiDb differs from BM25 for {differing:?}").into());
            }
            System::Fts5 => (
                Model::new(&their_tokens, &words, fts5::stems)?,
                [
                    ("+ its idf", Rule::ClassicIdf),
                    ("+ its idf of phrases", Rule::PhraseIdf),
                ],
            ),
            System::Tantivy | System::TantivyFlat => (
                Model::new(&their_tokens, &words, tantivy::stems)?,
                [
                    ("+ a score for each field", Rule::PerField),
                    ("+ rounded lengths", Rule::RoundedLengths),
                ],
            ),
        };
        comparison.row("+ its word boundaries", &retokenized, &[]);
        comparison.row("+ its stemmer", &theirs, &[]);
        let mut rules = Vec::new();
        for (name, rule) in steps {
            rules.push(rule);
            comparison.row(name, &theirs, &rules);
        }
        comparison.accepts_ties = true;
        for query in comparison.row("+ any order of ties", &theirs, &rules) {
            eprintln!("not explained for {}: {query}", instance.system.name());
        }
    }
    Ok(table)
}

struct Comparison<'a> {
    /// For each kind, the queries and one system's hits.
    answers: Vec<Vec<(&'a Query, Vec<Hit>)>>,
    accepts_ties: bool,
    table: &'a mut String,
}

impl<'a> Comparison<'a> {
    fn new(instance: &Instance, queries: &'a [Vec<Query>], table: &'a mut String) -> Result<Self> {
        let answer = |query| Ok((query, instance.engine.search(query)?));
        let answers = queries
            .iter()
            .map(|kind| kind.iter().map(answer).collect())
            .collect::<Result<_>>()?;
        Ok(Self {
            answers,
            accepts_ties: false,
            table,
        })
    }

    /// Adds a row, and returns the queries whose scores differ.
    fn row(&mut self, name: &str, model: &Model<'_>, rules: &[Rule]) -> Vec<String> {
        let is_close = |a: f64, b: f64| (a - b).abs() <= a * RELATIVE_TOLERANCE;
        let (mut cells, mut differing, mut equal) = (Vec::new(), Vec::new(), 0);
        for answers in &self.answers {
            let (mut shared, mut all) = (0, 0);
            for (query, hits) in answers {
                let ranked = model.rank(query, rules);
                let (top, rest) = ranked.split_at(ranked.len().min(TOP));
                let ties = rest
                    .iter()
                    .take_while(|(_, score)| self.accepts_ties && is_close(*score, top[TOP - 1].1));
                shared += top
                    .iter()
                    .chain(ties)
                    .filter(|(id, _)| hits.iter().any(|hit| hit.entry.id == *id))
                    .count();
                all += hits.len().max(top.len());
                if hits.len() == top.len()
                    && hits
                        .iter()
                        .zip(top)
                        .all(|(hit, (_, score))| is_close(*score, hit.score))
                {
                    equal += 1;
                } else {
                    differing.push(query.text());
                }
            }
            cells.push(format!("{:.1}", 100.0 * shared as f64 / all as f64));
        }
        cells.push(format!("{equal} of {}", equal + differing.len()));
        self.table.push_str(&line(name, cells.into_iter()));
        differing
    }
}

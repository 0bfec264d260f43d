//! The reference implementation of search: a scan of all documents, and BM25 from its formula.
//!
//! It shares the analyzer and the query parser with the index, and nothing else.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use bonsaidb_search::{Analyzer, Phrase, Syntax, Term, TextQuery, Word};

use super::generate::{Query, Teams};
use super::schema::{Issue, Variant};

const K1: f64 = 1.2;
const B: f64 = 0.75;

/// The expected contents of a collection.
#[derive(Clone)]
pub struct Oracle<C: Variant> {
    pub documents: BTreeMap<C::PrimaryKey, Rc<Document>>,
    analyzer: Analyzer,
    words: HashMap<String, Position>,
}

/// The words at one position.
type Position = Rc<[(Word, usize)]>;

/// An analyzed document.
pub struct Document {
    pub issue: Issue,
    /// Each text, with the index of its field.
    values: Vec<(usize, Vec<Position>)>,
}

impl<C: Variant> Oracle<C> {
    pub fn new() -> Self {
        Self {
            documents: BTreeMap::new(),
            analyzer: Analyzer::new(C::LANGUAGE).unwrap(),
            words: HashMap::new(),
        }
    }

    pub fn insert(&mut self, id: C::PrimaryKey, issue: Issue) {
        let mut values = Vec::new();
        for (field, (name, _)) in C::WEIGHTS.iter().enumerate() {
            let texts = match *name {
                "title" => std::slice::from_ref(&issue.title),
                "body" => issue.body.as_slice(),
                _ => &issue.labels,
            };
            values.extend(texts.iter().map(|text| (field, self.analyze(text))));
        }
        self.documents
            .insert(id, Rc::new(Document { issue, values }));
    }

    /// Returns the score of each match.
    #[allow(clippy::cast_precision_loss)] // The counts are small.
    pub fn search(&self, query: &Query) -> BTreeMap<C::PrimaryKey, f64> {
        let fields = C::WEIGHTS.iter().map(|(name, _)| *name).collect::<Vec<_>>();
        let parsed = TextQuery::parse(
            &query.text,
            &self.analyzer,
            Syntax {
                fields: &fields,
                as_you_type: query.as_you_type,
                has_exclusions: true,
            },
        );
        let searched = self
            .documents
            .values()
            .filter(|one| !C::IS_WITHIN_TEAM || is_in_partitions(query, &one.issue))
            .collect::<Vec<_>>();
        let count = searched.len() as f64;
        let average_length = searched.iter().map(|one| one.length()).sum::<usize>() as f64 / count;
        let idf = |term| {
            let matching = searched.iter().filter(|one| one.contains(term)).count() as f64;
            (1.0 + (count - matching + 0.5) / (matching + 0.5)).ln()
        };
        let phrases = parsed
            .required
            .iter()
            .flatten()
            .map(|phrase| (phrase, phrase.terms.iter().map(idf).sum::<f64>()))
            .collect::<Vec<_>>();

        let mut scores = BTreeMap::new();
        for (id, document) in &self.documents {
            let occurs = |phrase| document.frequency(phrase, C::WEIGHTS) > 0.0;
            if passes_filter(query, &document.issue)
                && !parsed.required.is_empty()
                && parsed
                    .required
                    .iter()
                    .all(|clause| clause.iter().any(occurs))
                && !parsed.excluded.iter().any(occurs)
            {
                let norm = K1 * (1.0 - B + B * document.length() as f64 / average_length);
                let score = |(phrase, idf): &(&Phrase, f64)| {
                    let frequency = document.frequency(phrase, C::WEIGHTS);
                    idf * frequency * (K1 + 1.0) / (frequency + norm)
                };
                let tokens = phrases.chunk_by(|_, (next, _)| next.is_variant);
                let parts = tokens.map(|variants| variants.iter().map(score).fold(0.0, f64::max));
                scores.insert(id.clone(), parts.sum());
            }
        }
        scores
    }

    fn analyze(&mut self, text: &str) -> Vec<Position> {
        let mut words = Vec::new();
        self.analyzer.split(text, |range| {
            let known = self.words.entry(text[range].to_owned());
            words.push(Rc::clone(
                known.or_insert_with_key(|raw| self.analyzer.words(raw).into()),
            ));
        });
        words
    }
}

impl Document {
    fn length(&self) -> usize {
        self.values.iter().map(|(_, words)| words.len()).sum()
    }

    fn contains(&self, term: &Term) -> bool {
        self.values
            .iter()
            .any(|(_, words)| words.iter().any(|position| matches(term, position) > 0.0))
    }

    /// Returns the weighted number of occurrences.
    fn frequency(&self, phrase: &Phrase, weights: &[(&str, f64)]) -> f64 {
        let mut sum = 0.0;
        for (field, words) in self
            .values
            .iter()
            .filter(|(field, _)| phrase.field.is_none_or(|only| only == *field))
        {
            for window in words.windows(phrase.terms.len()) {
                let terms = phrase.terms.iter().zip(window);
                sum += weights[*field].1
                    * terms
                        .map(|(term, position)| matches(term, position))
                        .product::<f64>();
            }
        }
        sum
    }
}

/// Counts the matches at a position. A prefix may match a word and its compound.
fn matches(term: &Term, position: &Position) -> f64 {
    position
        .iter()
        .map(|(word, _)| f64::from(is_match(term, word)))
        .sum()
}

fn is_match(term: &Term, word: &Word) -> bool {
    match term {
        Term::Stem(stem) => word.stem == *stem,
        Term::Prefix { prefix, stem } => {
            word.stem == *stem || prefix.begins(&word.form) || prefix.begins(&word.stem)
        }
    }
}

fn is_in_partitions(query: &Query, issue: &Issue) -> bool {
    match query.teams {
        Teams::All | Teams::OneOrRankZero(_) => true,
        Teams::One(team) => issue.team == team,
        Teams::Two(teams) => teams.contains(&&*issue.team),
        Teams::After(team) => *issue.team > *team,
    }
}

fn passes_filter(query: &Query, issue: &Issue) -> bool {
    let has_team = match query.teams {
        Teams::OneOrRankZero(team) => issue.team == team || issue.rank == 0,
        _ => is_in_partitions(query, issue),
    };
    has_team && query.rank_below.is_none_or(|end| issue.rank < end)
}

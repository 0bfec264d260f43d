//! A direct computation of BM25, with a switch for each rule in which the systems differ.

use std::collections::{BTreeMap, HashMap};

use tantivy::fieldnorm::FieldNormReader;

use crate::Result;
use crate::corpus::Entry;
use crate::query::{Operator, Query};

const K1: f64 = 1.2;
const B: f64 = 0.75;
const WEIGHTS: [f64; 2] = [3.0, 1.0];

/// A departure from BonsaiDb's formula.
#[derive(Clone, Copy, PartialEq)]
pub enum Rule {
    /// `ln(x)` with a floor just above 0, in place of `ln(1 + x)`.
    ClassicIdf,
    /// The idf of a phrase counts the documents with the phrase, in place of a sum over its words.
    PhraseIdf,
    /// Each field has its own statistics and score, and the weight multiplies that score.
    PerField,
    /// A length is rounded to one of 256 values.
    RoundedLengths,
}

/// (document, field, position)
type Occurrence = (u32, usize, usize);

/// The occurrences of each word as it is written.
pub struct Tokens<'a> {
    occurrences: HashMap<&'a str, Vec<Occurrence>>,
    lengths: Vec<[u32; 2]>,
    average_lengths: [f64; 2],
}

impl<'a> Tokens<'a> {
    pub fn new(entries: &'a [Entry], split: impl Fn(&'a str) -> Vec<&'a str>) -> Self {
        let mut occurrences = HashMap::<_, Vec<_>>::new();
        let mut lengths = vec![[0; 2]; entries.len()];
        for entry in entries {
            for (field, text) in [&entry.title, &entry.body].into_iter().enumerate() {
                for (position, word) in split(text).into_iter().enumerate() {
                    occurrences
                        .entry(word)
                        .or_default()
                        .push((entry.id, field, position));
                    lengths[entry.id as usize][field] += 1;
                }
            }
        }
        let total = |field: usize| {
            lengths
                .iter()
                .map(|length| f64::from(length[field]))
                .sum::<f64>()
        };
        let average_lengths = [0, 1].map(|field| total(field) / entries.len() as f64);
        Self {
            occurrences,
            lengths,
            average_lengths,
        }
    }
}

pub struct Model<'a> {
    tokens: &'a Tokens<'a>,
    /// For each word of the queries, the sorted occurrences of all words with its stem.
    postings: HashMap<&'a str, Vec<Occurrence>>,
}

impl<'a> Model<'a> {
    pub fn new(
        tokens: &'a Tokens<'a>,
        words: &[&'a str],
        stems: impl Fn(&[&str]) -> Result<Vec<String>>,
    ) -> Result<Self> {
        let vocabulary = tokens.occurrences.keys().copied().collect::<Vec<_>>();
        let mut forms = HashMap::<_, Vec<_>>::new();
        for (stem, form) in stems(&vocabulary)?.into_iter().zip(vocabulary) {
            forms.entry(stem).or_default().push(form);
        }
        let mut postings = HashMap::new();
        for (stem, word) in stems(words)?.iter().zip(words) {
            postings.entry(*word).or_insert_with(|| {
                let lists = forms[stem]
                    .iter()
                    .flat_map(|form| &tokens.occurrences[form]);
                let mut list = lists.copied().collect::<Vec<_>>();
                list.sort_unstable();
                list
            });
        }
        Ok(Self { tokens, postings })
    }

    /// All matching documents and their scores, by descending score and ascending id.
    pub fn rank(&self, query: &Query, rules: &[Rule]) -> Vec<(u32, f64)> {
        let phrases = query.words.chunks(if query.operator == Operator::Phrase {
            query.words.len()
        } else {
            1
        });
        let required = if query.operator == Operator::Or {
            1
        } else {
            phrases.len()
        };
        let mut totals = BTreeMap::<u32, (u32, f64)>::new();
        for (index, phrase) in phrases.enumerate() {
            let groups: &[&[usize]] = if rules.contains(&Rule::PerField) {
                &[&[0], &[1]]
            } else {
                &[&[0, 1]]
            };
            for (id, score) in groups
                .iter()
                .flat_map(|fields| self.scores(phrase, fields, rules))
            {
                let (matched, total) = totals.entry(id).or_default();
                *matched |= 1 << index;
                *total += score;
            }
        }
        totals.retain(|_, (matched, _)| matched.count_ones() as usize >= required);
        let mut ranked = totals
            .into_iter()
            .map(|(id, (_, score))| (id, score))
            .collect::<Vec<_>>();
        ranked.sort_by(|a, b| b.1.total_cmp(&a.1));
        ranked
    }

    fn scores(&self, phrase: &[String], fields: &[usize], rules: &[Rule]) -> Vec<(u32, f64)> {
        let idf = |phrase| {
            let documents = self.frequencies(phrase, fields).len() as f64;
            let odds = (self.tokens.lengths.len() as f64 - documents + 0.5) / (documents + 0.5);
            if rules.contains(&Rule::ClassicIdf) {
                odds.ln().max(1e-6)
            } else {
                odds.ln_1p()
            }
        };
        let idf = if rules.contains(&Rule::PhraseIdf) {
            idf(phrase)
        } else {
            phrase.chunks(1).map(idf).sum()
        };
        let average = fields
            .iter()
            .map(|field| self.tokens.average_lengths[*field])
            .sum::<f64>();
        let boost = if let [field] = fields {
            WEIGHTS[*field]
        } else {
            1.0
        };
        let score = |(id, weighted): (u32, f64)| {
            let mut length = fields
                .iter()
                .map(|field| self.tokens.lengths[id as usize][*field])
                .sum();
            if rules.contains(&Rule::RoundedLengths) {
                length = FieldNormReader::id_to_fieldnorm(FieldNormReader::fieldnorm_to_id(length));
            }
            let frequency = weighted / boost;
            let norm = K1 * (1.0 - B + B * f64::from(length) / average);
            (
                id,
                boost * idf * frequency * (K1 + 1.0) / (frequency + norm),
            )
        };
        self.frequencies(phrase, fields)
            .into_iter()
            .map(score)
            .collect()
    }

    /// The documents with the phrase, and its weighted number of occurrences in each.
    fn frequencies(&self, phrase: &[String], fields: &[usize]) -> Vec<(u32, f64)> {
        let lists = phrase
            .iter()
            .map(|word| &self.postings[word.as_str()])
            .collect::<Vec<_>>();
        let mut frequencies = Vec::new();
        for &(id, field, position) in lists[0] {
            let follows = |offset: usize| {
                lists[offset]
                    .binary_search(&(id, field, position + offset))
                    .is_ok()
            };
            if fields.contains(&field) && (1..lists.len()).all(follows) {
                match frequencies.last_mut() {
                    Some((last, frequency)) if *last == id => *frequency += WEIGHTS[field],
                    _ => frequencies.push((id, WEIGHTS[field])),
                }
            }
        }
        frequencies
    }
}

//! Queries, drawn from the documents with a fixed seed.

use crate::corpus::{Corpus, Entry};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Operator {
    And,
    Or,
    Phrase,
    /// As `And`, and the last word is a prefix.
    Prefix,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Filter {
    None,
    /// A condition on a field that the index does not have.
    TeamBelow(u32),
    /// One partition of an index with teams.
    Team(u32),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    pub words: Vec<String>,
    pub operator: Operator,
    pub filter: Filter,
    pub has_snippets: bool,
}

impl Query {
    pub fn new(operator: Operator, words: &[&str]) -> Self {
        let words = words.iter().map(ToString::to_string).collect();
        Self {
            words,
            operator,
            filter: Filter::None,
            has_snippets: false,
        }
    }

    /// The query in the syntax that the systems share.
    pub fn text(&self) -> String {
        match self.operator {
            Operator::And => self.words.join(" "),
            Operator::Or => self.words.join(" OR "),
            Operator::Phrase => format!("\"{}\"", self.words.join(" ")),
            Operator::Prefix => format!("{}*", self.words.join(" ")),
        }
    }
}

#[derive(Clone, Copy)]
pub enum Kind {
    /// A word in more than 10 % of the documents.
    StopWord,
    /// A word in 1 to 10 % of the documents.
    Common,
    TwoCommon,
    /// A word in 5 to 50 documents.
    Rare,
    RareAndCommon,
    /// Any consecutive words.
    Phrase(usize),
    Or,
    Prefix(usize),
    /// A word, and a part of the next one.
    Typing,
}

impl Kind {
    pub fn name(self) -> String {
        match self {
            Self::StopWord => "a stop word".into(),
            Self::Common => "a common word".into(),
            Self::TwoCommon => "two common words".into(),
            Self::Rare => "a rare word".into(),
            Self::RareAndCommon => "a rare and a common word".into(),
            Self::Phrase(words) => format!("a phrase of {words} words"),
            Self::Or => "3 words with OR".into(),
            Self::Prefix(letters) => format!("a prefix of {letters} letters"),
            Self::Typing => "as you type: a word and a part of the next".into(),
        }
    }

    /// Draws at most `count` different queries. Each matches one of `entries`.
    pub fn sample(self, corpus: &Corpus, entries: &[Entry], count: usize) -> Vec<Query> {
        let mut random = fastrand::Rng::with_seed(1);
        let mut queries = Vec::new();
        for _ in 0..count * 100 {
            let entry = &entries[random.usize(..entries.len())];
            let query = self.draw(corpus, entry, &mut random);
            queries.extend(query.filter(|query| !queries.contains(query)));
            if queries.len() == count {
                break;
            }
        }
        queries
    }

    fn draw(self, corpus: &Corpus, entry: &Entry, random: &mut fastrand::Rng) -> Option<Query> {
        let is_plain =
            |word: &&str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
        let text = entry.body.split(' ').collect::<Vec<_>>();
        let run = text[random.usize(..text.len())..]
            .iter()
            .copied()
            .take_while(is_plain)
            .collect::<Vec<_>>();
        let mut words = text.into_iter().filter(is_plain).collect::<Vec<_>>();
        // No two words may have the same stem: BonsaiDb would score it once, and FTS5 twice.
        random.shuffle(&mut words);
        words.sort_by_key(|&word| word.get(..2));
        words.dedup_by_key(|&mut word| word.get(..2));
        random.shuffle(&mut words);

        let all = corpus.entries.len();
        let (rare, common) = (5..51, all / 100..all / 10);
        let mut take = |frequencies: &std::ops::Range<usize>| {
            let index = words
                .iter()
                .position(|word| frequencies.contains(&corpus.frequency(word)))?;
            Some(words.swap_remove(index))
        };
        let any = 1..common.end;
        Some(match self {
            Self::StopWord => Query::new(Operator::And, &[take(&(common.end..all))?]),
            Self::Common => Query::new(Operator::And, &[take(&common)?]),
            Self::TwoCommon => Query::new(Operator::And, &[take(&common)?, take(&common)?]),
            Self::Rare => Query::new(Operator::And, &[take(&rare)?]),
            Self::RareAndCommon => Query::new(Operator::And, &[take(&rare)?, take(&common)?]),
            Self::Phrase(length) => Query::new(Operator::Phrase, run.get(..length)?),
            Self::Or => Query::new(Operator::Or, &[take(&any)?, take(&any)?, take(&any)?]),
            Self::Prefix(letters) => Query::new(Operator::Prefix, &[take(&any)?.get(..letters)?]),
            Self::Typing => {
                let next = run
                    .get(1)
                    .filter(|_| any.contains(&corpus.frequency(run[0])))?;
                Query::new(
                    Operator::Prefix,
                    &[run[0], &next[..random.usize(1..=next.len())]],
                )
            }
        })
    }
}

//! The pairs of words that Snowball joins and a search does not, and the words that are missed without their accents.
//!
//! ```sh
//! ./fetch-words | cargo run --release --bin languages
//! ```

use std::collections::BTreeMap;

use bonsaidb_search::{Analyzer, Phrase, Syntax, TextQuery};
use frostem::{Algorithm, Stemmer};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let input = std::io::read_to_string(std::io::stdin())?;
    let rows = input
        .lines()
        .map(|line| line.split('\t').collect::<Vec<_>>().try_into());
    let rows = rows
        .collect::<Result<Vec<[&str; 3]>, _>>()
        .map_err(|_| "a line needs three columns")?;
    println!("| language | pairs | parted, % | missed without accents | examples |");
    println!("|---|--:|--:|--:|---|");
    for rows in rows.chunk_by(|one, next| one[0] == next[0]) {
        let language = rows[0][0];
        let analyzer = Analyzer::new(Some(language))?;
        let stemmer = Stemmer::new(Algorithm::from_name(language)?);
        let (mut by_stem, mut pairs) = (BTreeMap::<_, Vec<&str>>::new(), Vec::new());
        // Unrelated words of Greek and Tamil have an empty stem.
        for [_, word, _] in rows.iter().filter(|row| !stemmer.stem(row[1]).is_empty()) {
            let others = by_stem.entry(stemmer.stem(word)).or_default();
            pairs.extend(others.iter().map(|other| (*word, *other)));
            others.push(word);
        }
        let (all, finds) = (pairs.len(), |query, text| finds(&analyzer, query, text));
        pairs.retain(|(one, other)| !finds(one, other) || !finds(other, one));
        let missed = rows
            .iter()
            .filter(|[_, word, plain]| word != plain && !finds(plain, word));
        println!(
            "| {language} | {all} | {:.3} | {} | {:?} |",
            100.0 * pairs.len() as f64 / all as f64,
            missed.count(),
            &pairs[..pairs.len().min(4)]
        );
    }
    Ok(())
}

fn finds(analyzer: &Analyzer, query: &str, text: &str) -> bool {
    let mut positions = Vec::new();
    analyzer.split(text, |raw| positions.push(analyzer.words(&text[raw])));
    let occurs = |phrase: &Phrase| {
        positions.windows(phrase.terms.len()).any(|window| {
            let mut terms = phrase.terms.iter().zip(window);
            terms.all(|(term, words)| words.iter().any(|(word, _)| term.matches(word)))
        })
    };
    let groups = TextQuery::parse(query, analyzer, Syntax::default()).required;
    !groups.is_empty() && groups.iter().all(|group| group.iter().any(occurs))
}

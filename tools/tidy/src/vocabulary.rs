//! The vocabulary rules: no retired words, and no file header that begins with a question word.
//!
//! `tools/tidy/retired-words.txt` lists the words with their replacements.

use std::io;
use std::path::Path;

use crate::Finding;
use crate::lexer::{code_of, is_part_of_name, tokens};

const QUESTION_WORDS: [&str; 12] = [
    "What", "Whatever", "Who", "Whoever", "Whom", "Whose", "How", "Where", "Which", "When", "Why",
    "Whether",
];

/// The context in which a word is retired.
enum Kind {
    /// The declaration of a type or trait.
    Type,
    /// The declaration of a function, constant or static.
    Item,
    /// Any identifier that contains the word.
    Part,
    /// The name of a Rust file, without its extension.
    File,
    /// Whole words in any text, in either case, singular or plural.
    Text,
}

/// The retired words, each with its context and its replacement.
pub(crate) struct Vocabulary<'a>(Vec<(Kind, &'a str, &'a str)>);

impl<'a> Vocabulary<'a> {
    /// Parses lines of the form `kind word -> replacement`.
    pub fn parse(list: &'a str) -> io::Result<Self> {
        let rule = |line: &'a str| {
            let (kind, rest) = line.split_once(' ')?;
            let (word, replacement) = rest.split_once(" -> ")?;
            let kind = match kind {
                "type" => Kind::Type,
                "item" => Kind::Item,
                "part" => Kind::Part,
                "file" => Kind::File,
                "text" => Kind::Text,
                _ => return None,
            };
            Some((kind, word, replacement))
        };
        let malformed = |line| io::Error::other(format!("not `kind word -> replacement`: {line}"));
        let rules = crate::entries(list).map(|line| rule(line).ok_or_else(|| malformed(line)));
        rules.collect::<Result<_, _>>().map(Self)
    }

    /// Checks a Rust file or a Markdown page.
    pub fn check(&self, path: &Path, text: &str) -> Vec<Finding> {
        let is_rust = path.extension().is_some_and(|extension| extension == "rs");
        let code = if is_rust {
            code_of(text)
        } else {
            String::new()
        };
        let (tokens, lowercase) = (tokens(&code), text.to_ascii_lowercase());
        let declarations = |keywords: &[&str], name: &str| {
            let pairs = tokens
                .windows(2)
                .filter(|pair| pair[1].text == name && keywords.contains(&pair[0].text));
            pairs.map(|pair| pair[1].line).collect()
        };
        let mut problems = Vec::new();
        for (kind, word, replacement) in &self.0 {
            let lines: Vec<usize> = match kind {
                Kind::Type | Kind::Item | Kind::Part if !code.contains(word) => continue,
                // Not `type`: foreign traits dictate the names of associated types.
                Kind::Type => declarations(&["struct", "enum", "trait"], word),
                Kind::Item => declarations(&["fn", "const", "static"], word),
                Kind::Part => tokens
                    .iter()
                    .filter(|token| token.text.contains(word))
                    .map(|token| token.line)
                    .collect(),
                Kind::File if path.ends_with(format!("{word}.rs")) => vec![1],
                Kind::File => continue,
                Kind::Text => lines_with(&lowercase, word),
            };
            problems.extend(
                lines
                    .iter()
                    .map(|line| format!("line {line}: `{word}` is retired; use {replacement}")),
            );
        }
        let first_word = text
            .strip_prefix("//! ")
            .and_then(|header| header.split(|c| !is_part_of_name(c)).next());
        if let Some(word) = first_word.filter(|word| QUESTION_WORDS.contains(word)) {
            problems.push(format!(
                "the header begins with `{word}`; name the thing in a noun phrase"
            ));
        }
        problems
            .into_iter()
            .map(|problem| Finding::new(path.to_string_lossy(), problem))
            .collect()
    }
}

/// Returns the numbers of the lines that contain `phrase` or its plural as whole words.
fn lines_with(text: &str, phrase: &str) -> Vec<usize> {
    let is_whole = |at: &usize| {
        let after = &text[at + phrase.len()..];
        !text[..*at].ends_with(char::is_alphanumeric)
            && !after
                .strip_prefix('s')
                .unwrap_or(after)
                .starts_with(char::is_alphanumeric)
    };
    let matches = text
        .match_indices(phrase)
        .map(|(at, _)| at)
        .filter(is_whole);
    matches.map(|at| crate::rules::line(text, at)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(path: &str, text: &str) -> Vec<String> {
        let list = "# A list.\ntype Old -> `New`\nitem old -> b\npart WAIT -> c\nfile stuff -> \
                    d\ntext old hat -> e";
        let findings = Vocabulary::parse(list)
            .unwrap()
            .check(Path::new(path), text);
        findings
            .into_iter()
            .map(|finding| finding.problem)
            .collect()
    }

    #[test]
    fn retired_names_are_reported_where_they_are_declared() {
        assert_eq!(
            problems("a.rs", "\nstruct Old;"),
            ["line 2: `Old` is retired; use `New`"]
        );
        assert_eq!(problems("a/stuff.rs", "fn old() { LONG_WAIT }").len(), 3);
        assert!(problems("a.rs", "struct Older(other::Old); let old; // WAIT").is_empty());
    }

    #[test]
    fn retired_phrases_match_whole_words() {
        assert_eq!(problems("a.md", "Old hats, an old hat.").len(), 2);
        assert!(problems("a.md", "A bold hat, an old hatch, struct Old.").is_empty());
    }

    #[test]
    fn a_header_is_not_a_question() {
        assert_eq!(problems("a.rs", "//! What is queued.").len(), 1);
        assert!(problems("a.rs", "//! Whole pages.\n//! When full, they split.").is_empty());
    }

    #[test]
    fn a_malformed_list_is_an_error() {
        assert!(Vocabulary::parse("typo Old -> New").is_err());
    }
}

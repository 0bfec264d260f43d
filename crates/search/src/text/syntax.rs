//! The lexer of queries. It accepts any text: what is not syntax is punctuation.

use super::split::{paired_character_bytes, split};

const OPERATORS: [&str; 2] = ["AND", "OR"];

/// The meaning of a query's punctuation, and of its end.
#[derive(Clone, Copy, Debug, Default)]
pub struct Syntax<'a> {
    /// The names that may precede a colon.
    pub fields: &'a [&'a str],
    /// Whether an unfinished last word is a prefix.
    pub as_you_type: bool,
    /// Whether `-` before a word excludes it.
    pub has_exclusions: bool,
}

/// Text between spaces or in quotes, with its modifiers. It has at least one word.
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    pub(super) field: Option<usize>,
    /// The text from the name of its field on, which a document may have as it is.
    pub(super) with_field_name: Option<&'a str>,
    pub(super) is_excluded: bool,
    pub(super) is_quoted: bool,
    pub(super) ending: Ending,
}

/// What follows the last word of a token.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Ending {
    Star,
    /// A space or a closing quote.
    Closed,
    /// The end of the query, so the word may be incomplete.
    Open,
}

impl Token<'_> {
    pub(super) fn is_operator(&self) -> bool {
        OPERATORS.contains(&self.text)
            && self.field.is_none()
            && !self.is_excluded
            && !self.is_quoted
    }
}

pub(super) fn tokens<'a>(query: &'a str, syntax: Syntax<'_>) -> Vec<Token<'a>> {
    let (mut rest, fields, mut tokens) = (query, syntax.fields, Vec::new());
    // The start of the last name of a field.
    let mut name_at = 0;
    let mut is_first = true;
    // The modifiers before an open parenthesis.
    let mut group = None;
    while !rest.is_empty() {
        let is_after_space = std::mem::take(&mut is_first) || rest.starts_with(is_space);
        rest = rest.trim_start_matches(is_space);
        let is_excluded = syntax.has_exclusions && is_after_space && take_minus(&mut rest, fields);
        let (start, field) = (query.len() - rest.len(), take_field(&mut rest, fields));
        if field.is_some() {
            name_at = start;
        }
        if (is_excluded || field.is_some()) && take(&mut rest, |next| next == '(') {
            group = Some((is_excluded, field));
        }
        let is_quoted = take(&mut rest, is_quote);
        let end = end_of_token(rest, is_quoted);
        let text;
        (text, rest) = rest.split_at(end.unwrap_or(rest.len()));
        let from_name = &query[name_at..query.len() - rest.len()];
        let has_star =
            is_quoted && take(&mut rest, is_quote) && take(&mut rest, |next| next == '*');
        let inherited = group
            .filter(|_| is_quoted || !OPERATORS.contains(&text))
            .unwrap_or_default();
        let (is_excluded, field) = (is_excluded || inherited.0, field.or(inherited.1));
        group.take_if(|_| !is_quoted && text.matches(')').count() > text.matches('(').count());
        let Some(last) = split(text).last() else {
            continue;
        };
        let tail = &text[last.end..];
        let ending = if has_star || tail.starts_with('*') {
            Ending::Star
        } else if end.is_some() || tail.contains(is_space) {
            Ending::Closed
        } else {
            Ending::Open
        };
        tokens.push(Token {
            text,
            field,
            with_field_name: field.map(|_| from_name),
            is_excluded,
            is_quoted,
            ending,
        });
    }
    if tokens.is_empty() && !fields.is_empty() {
        return self::tokens(
            query,
            Syntax {
                fields: &[],
                ..syntax
            },
        );
    }
    tokens
}

/// A quote after a digit or a word opens no phrase, as in 27". One within a Hebrew abbreviation closes none either.
fn end_of_token(text: &str, is_quoted: bool) -> Option<usize> {
    let is_letter = |code: char| {
        code.is_alphanumeric() && paired_character_bytes(code.encode_utf8(&mut [0; 4])).is_none()
    };
    let mut marks = text.match_indices(|code| is_quote(code) || !is_quoted && is_space(code));
    let end = marks.find(|&(at, mark)| {
        let is_punctuation = matches!(mark, "\"" | "”" | "“")
            && text[..at].ends_with(is_letter)
            && if is_quoted {
                text[at + mark.len()..].starts_with(|code| matches!(code, 'א'..='ת'))
            } else {
                !OPERATORS.contains(&&text[..at])
            };
        !is_punctuation
    });
    end.map(|(at, _)| at)
}

fn take(rest: &mut &str, is_wanted: impl Fn(char) -> bool) -> bool {
    rest.strip_prefix(is_wanted)
        .map(|after| *rest = after)
        .is_some()
}

/// Takes a `-` directly before a word, a quote, a parenthesis or a field. So `--force` and `->next` exclude nothing.
fn take_minus(rest: &mut &str, fields: &[&str]) -> bool {
    let Some(mut after) = rest.strip_prefix('-') else {
        return false;
    };
    let first = &after[..after.chars().next().map_or(0, char::len_utf8)];
    let is_operand = first.starts_with(is_quote)
        || first == "("
        || split(first).next().is_some()
        || take_field(&mut after, fields).is_some();
    is_operand && take(rest, |next| next == '-')
}

/// Takes `name:` directly before an operand, which may still have to be typed. Phones capitalize the first letter, so case only breaks ties.
fn take_field(rest: &mut &str, fields: &[&str]) -> Option<usize> {
    let (name, after) = rest.split_once(':')?;
    if after.starts_with(|next| next == ':' || is_space(next)) {
        return None;
    }
    let exact = fields.iter().position(|field| *field == name);
    let field = exact.or_else(|| {
        fields
            .iter()
            .position(|field| field.eq_ignore_ascii_case(name))
    })?;
    *rest = after;
    Some(field)
}

/// Chinese and Japanese put no space after their commas and full stops.
fn is_space(code: char) -> bool {
    code.is_whitespace() || matches!(code, '、' | '。' | '，' | '；')
}

/// Languages disagree on which quote opens, so any quote closes any other.
pub(super) fn is_quote(code: char) -> bool {
    matches!(
        code,
        '"' | '“' | '”' | '„' | '‟' | '«' | '»' | '＂' | '「' | '」'
    )
}

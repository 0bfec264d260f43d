//! The lexer of filter expressions.

use super::parse::ParseError;
use super::{Literal, Number};

/// Operators and punctuation, longest first.
const SYMBOLS: [&str; 22] = [
    "$id", "::", "==", "!=", "<=", ">=", "&&", "||", "<", ">", "!", "(", ")", "[", "]", ",", ".",
    "@", "+", "*", "/", "%",
];

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token<'a> {
    Symbol(&'static str),
    Name(&'a str),
    Literal(Literal),
    End,
}

/// Returns the tokens with their offsets in bytes. The last one is [`Token::End`].
pub(super) fn tokens(text: &str) -> Result<Vec<(usize, Token<'_>)>, ParseError> {
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let offset = text.len() - rest.len();
        let follows_operand = matches!(
            tokens.last(),
            Some((
                _,
                Token::Name(_) | Token::Literal(_) | Token::Symbol(")" | "]" | "@" | "$id")
            ))
        );
        let (token, length) = if follows_operand && rest.starts_with('-') {
            (Token::Symbol("-"), 1)
        } else {
            token(rest).map_err(|expected| ParseError::new(text, offset, expected))?
        };
        tokens.push((offset, token));
        rest = rest[length..].trim_start();
    }
    tokens.push((text.len(), Token::End));
    Ok(tokens)
}

/// Returns the first token and its length, or a description of the expected input.
fn token(text: &str) -> Result<(Token<'_>, usize), &'static str> {
    let length_of =
        |is_part: fn(char) -> bool| text.find(|letter| !is_part(letter)).unwrap_or(text.len());
    if let Some(symbol) = SYMBOLS.into_iter().find(|symbol| text.starts_with(symbol)) {
        return Ok((Token::Symbol(symbol), symbol.len()));
    }
    match text.chars().next() {
        Some(quote @ ('"' | '\'')) => {
            let (text, length) =
                quoted(text, quote).ok_or("text with valid escapes and a closing quote")?;
            Ok((Token::Literal(Literal::Text(text)), length))
        }
        Some('-') if !text[1..].starts_with(|next: char| next.is_ascii_digit() || next == '.') => {
            Ok((Token::Symbol("-"), 1))
        }
        Some('-' | '0'..='9') => {
            let is_part = |pair: &&[u8]| {
                pair[1].is_ascii_alphanumeric()
                    || matches!(pair, [_, b'.'] | [b'e' | b'E', b'+' | b'-'])
            };
            let length = 1 + text.as_bytes().windows(2).take_while(is_part).count();
            let number = Number::parse(&text[..length]).ok_or("a number")?;
            Ok((Token::Literal(Literal::Number(number)), length))
        }
        Some(first) if first.is_alphabetic() || first == '_' => {
            let length = length_of(|letter| letter.is_alphanumeric() || letter == '_');
            Ok((Token::Name(&text[..length]), length))
        }
        _ => Err("a field, a value, or an operator such as `==` or `&&`"),
    }
}

/// Returns the text between quotes, which has the escapes of JSON and `\'`, and its length with them.
fn quoted(text: &str, quote: char) -> Option<(String, usize)> {
    let mut json = String::from('"');
    let mut letters = text.char_indices().skip(1);
    loop {
        match letters.next()? {
            (offset, letter) if letter == quote => {
                json.push('"');
                return Some((serde_json::from_str(&json).ok()?, offset + 1));
            }
            (_, '\\') => match letters.next()?.1 {
                '\'' => json.push('\''),
                escaped => json.extend(['\\', escaped]),
            },
            (_, '"') => json.push_str("\\\""),
            (_, letter) => json.push(letter),
        }
    }
}

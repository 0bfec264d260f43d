//! The text of a list in PostgreSQL, `{a,"b c",NULL}`, and in DuckDB, `[a, 'b, c', NULL]`.

use super::input::Input;

/// Returns the elements. A nested list stays text.
pub(super) fn parse(text: &str) -> Option<Vec<Input<'_>>> {
    let (open, close, quote) = if text.starts_with('{') {
        ('{', '}', '"')
    } else {
        ('[', ']', '\'')
    };
    let inner = text.strip_prefix(open)?.strip_suffix(close)?;
    let (mut elements, mut start, mut depth, mut is_quoted) = (Vec::new(), 0, 0_usize, false);
    let mut letters = inner.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            _ if letter == quote => is_quoted = !is_quoted,
            '\\' if is_quoted => _ = letters.next(),
            _ if is_quoted => {}
            _ if letter == open => depth += 1,
            _ if letter == close => depth = depth.checked_sub(1)?,
            ',' if depth == 0 => {
                elements.push(element(&inner[start..at], open, quote)?);
                start = at + 1;
            }
            _ => {}
        }
    }
    if !inner.trim_ascii().is_empty() {
        elements.push(element(&inner[start..], open, quote)?);
    }
    (depth == 0 && !is_quoted).then_some(elements)
}

fn element(text: &str, open: char, quote: char) -> Option<Input<'_>> {
    if open == '{' && text.starts_with(" '") {
        return None; // It is a set of Python.
    }
    let text = text.trim_ascii();
    let Some(quoted) = text.strip_prefix(quote) else {
        // Broken JSON must not pass for a list of other texts.
        let is_bare = text.starts_with(open)
            || !(text.is_empty()
                || (open, text) == ('[', "None")
                || text.contains([quote, '"', '{', '}']));
        return is_bare.then(|| {
            if text == "NULL" {
                Input::Null
            } else {
                Input::Untyped(text.into())
            }
        });
    };
    let (mut letters, mut plain) = (quoted.strip_suffix(quote)?.chars(), String::new());
    while let Some(letter) = letters.next() {
        plain.push(match letter {
            // Python writes such lists too, but with further escapes.
            '\\' => letters.next().filter(|next| [quote, '\\'].contains(next))?,
            _ if letter == quote => return None,
            _ => letter,
        });
    }
    Some(Input::Text(plain.into()))
}

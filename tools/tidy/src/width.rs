//! The limit on the width of code.
//!
//! rustfmt silently skips an expression with a line that it cannot fit, and the insides of most
//! macros, so it does not enforce its own limit.

use crate::lexer::not_code;

/// The last column that code may use, in characters. It is rustfmt's `max_width`.
pub(crate) const MAX_WIDTH: usize = 100;

/// Returns the numbers of the lines whose code extends beyond [`MAX_WIDTH`].
///
/// Comments do not count. Nor do the inner lines of a raw string, which cannot be wrapped.
pub(crate) fn wide_lines(text: &str) -> Vec<usize> {
    let mut counted = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = not_code(rest, counted.chars().next_back());
        let (piece, after) = rest.split_at(length.max(first.len_utf8()));
        let is_comment = length > 0 && first == '/';
        let is_raw = length > 0 && first.is_alphabetic();
        let last = piece.matches('\n').count();
        for (index, line) in piece.split('\n').enumerate() {
            if index > 0 {
                counted.push('\n');
            }
            if is_comment || (is_raw && 0 < index && index < last) {
                counted.extend(line.chars().map(|_| ' '));
            } else {
                counted.push_str(line);
            }
        }
        rest = after;
    }
    (1..)
        .zip(counted.lines())
        .filter(|(_, line)| line.trim_end().chars().count() > MAX_WIDTH)
        .map(|(number, _)| number)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_characters() {
        let line = |width: usize| format!("\"{}\"\n", "ä".repeat(width - 2));
        assert_eq!(wide_lines(&[line(100), line(101), line(2)].concat()), [2]);
    }

    #[test]
    fn comments_do_not_count() {
        let long = "a".repeat(MAX_WIDTH);
        assert!(wide_lines(&format!("// {long}\n{long} // b\n/*\n {long} */")).is_empty());
        assert_eq!(wide_lines(&format!("/* {long} */ b")), [1]);
        assert_eq!(wide_lines(&format!("\"// {long}\"")), [1]);
    }

    #[test]
    fn only_raw_strings_may_have_wide_inner_lines() {
        let long = "a".repeat(MAX_WIDTH + 1);
        let lines = format!("{long}\n{long}\n{long}");
        assert_eq!(wide_lines(&format!("r#\"{lines}\"#")), [1, 3]);
        assert_eq!(wide_lines(&format!("br\"{lines}\"")), [1, 3]);
        assert_eq!(wide_lines(&format!("\"{lines}\"")), [1, 2, 3]);
    }
}

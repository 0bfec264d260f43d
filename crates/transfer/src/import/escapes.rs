//! The backslash escapes of PostgreSQL's [text format](https://www.postgresql.org/docs/current/sql-copy.html).

/// Returns whether a cell has an escape that `COPY` writes.
pub(super) fn has_escape(cell: &str) -> bool {
    cell.contains('\\')
        && [r"\n", r"\r", r"\t", r"\\"]
            .iter()
            .any(|escape| cell.contains(escape))
}

/// Returns the text of a cell, or `None` if it has an escape that `COPY` does not write.
pub(super) fn unescape(cell: &str) -> Option<String> {
    let (mut letters, mut text) = (cell.chars(), String::new());
    while let Some(letter) = letters.next() {
        text.push(match letter {
            '\\' => match letters.next()? {
                'b' => '\x08',
                'f' => '\x0c',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\x0b',
                '\\' => '\\',
                _ => return None,
            },
            plain => plain,
        });
    }
    Some(text)
}

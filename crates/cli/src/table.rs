//! Aligned text tables of JSON rows, fitted to the width of a terminal.
//!
//! 1. No line is wider than the limit, measured in terminal cells.
//! 2. No control character of the data reaches the terminal.
//! 3. A shortened value ends in `…`, and omitted columns are named. Ids and numbers stay whole, unless one alone is too wide.

use std::fmt::Write;

use bonsaidb_core::internal::value::json::Json;
use unicode_width::UnicodeWidthStr;

const GAP: &str = "  ";
/// The width to which text shrinks before columns are omitted.
const TEXT_WIDTH_MIN: usize = 12;
/// The limits that bound the memory of a row.
const CELL_CHARACTERS_MAX: usize = 500;
const COLUMNS_MAX: usize = 100;

/// Rows of named values. The columns are in the order in which their names first appear.
#[derive(Default)]
pub(crate) struct Table {
    columns: Vec<Column>,
    rows: usize,
    has_excess_columns: bool,
}

struct Column {
    /// The part of the item that has the value, such as `doc`. Empty for the item itself.
    section: String,
    name: String,
    /// Shorter than the table if the last rows lack the value.
    cells: Vec<String>,
    is_numeric: bool,
}

/// A table as text.
pub(crate) struct Rendered {
    /// The heading, a rule, and the rows.
    pub lines: Vec<String>,
    /// The names of the columns that did not fit.
    pub omitted: Vec<String>,
}

impl Table {
    pub const fn rows(&self) -> usize {
        self.rows
    }

    /// Adds an item of the JSON API: a document, a mapping or a group. Each field of its objects gets a column.
    pub fn push(&mut self, item: Json<'_>) {
        for (section, value) in item.fields().unwrap_or_default() {
            let is_form = |name: &str| name.starts_with('$');
            match (&*section, value.fields()) {
                ("rev" | "version", _) => {}
                ("doc" | "fields" | "key" | "value", Some(fields))
                    if !(fields.len() == 1 && is_form(&fields[0].0)) =>
                {
                    for (name, value) in fields {
                        self.set(&section, &name, value);
                    }
                }
                _ => self.set("", &section, value),
            }
        }
        self.rows += 1;
    }

    fn set(&mut self, section: &str, name: &str, value: Json<'_>) {
        let name = escape(name);
        let is_same = |column: &Column| column.section == section && column.name == name;
        let index = self
            .columns
            .iter()
            .position(is_same)
            .unwrap_or(self.columns.len());
        if index == COLUMNS_MAX {
            self.has_excess_columns = true;
            return;
        }
        if index == self.columns.len() {
            self.columns.push(Column {
                section: section.to_owned(),
                name,
                cells: Vec::new(),
                is_numeric: true,
            });
        }
        let (column, json) = (&mut self.columns[index], value.as_str());
        column.is_numeric &= json == "null"
            || json.starts_with(|first: char| first == '-' || first.is_ascii_digit());
        column.cells.resize(self.rows, String::new());
        let text = serde_json::from_str::<String>(json);
        column.cells.push(escape(text.as_deref().unwrap_or(json)));
    }

    /// Lays the table out in lines of at most `width` cells.
    pub fn render(mut self, width: usize) -> Rendered {
        // A natural id is also a field of its document.
        if let Some(ids) = self
            .columns
            .iter()
            .find(|column| column.is_id())
            .map(|column| column.cells.clone())
        {
            self.columns
                .retain(|column| column.is_id() || column.name != "id" || column.cells != ids);
        }
        let widths = fit(&self.columns, width);
        let line = |cell: &dyn Fn(&Column, usize) -> String| {
            let cells = self
                .columns
                .iter()
                .zip(&widths)
                .map(|(column, width)| cell(column, *width));
            cells.collect::<Vec<_>>().join(GAP).trim_end().to_owned()
        };
        let mut lines = vec![
            line(&|column, width| column.align(&column.name, width)),
            line(&|_, width| "-".repeat(width)),
        ];
        for row in 0..self.rows {
            lines.push(line(&|column, width| {
                column.align(column.cells.get(row).map_or("", String::as_str), width)
            }));
        }
        let omitted = self.columns.drain(widths.len()..).map(|column| column.name);
        let omitted = omitted
            .chain(self.has_excess_columns.then(|| "…".to_owned()))
            .collect();
        Rendered { lines, omitted }
    }
}

impl Column {
    fn is_id(&self) -> bool {
        self.section.is_empty() && self.name == "id"
    }

    /// Returns the least and the full width.
    fn widths(&self) -> (usize, usize) {
        let full = self
            .cells
            .iter()
            .map(|cell| cell.width())
            .fold(self.name.width().max(1), usize::max);
        let is_rigid = self.is_numeric || self.is_id();
        (
            if is_rigid {
                full
            } else {
                full.min(TEXT_WIDTH_MIN)
            },
            full,
        )
    }

    fn align(&self, text: &str, width: usize) -> String {
        let text = shorten(text, width);
        let padding = " ".repeat(width.saturating_sub(text.width()));
        if self.is_numeric {
            padding + &text
        } else {
            text + &padding
        }
    }
}

/// Returns the widths of the leading columns that fit. Spare cells go to the narrowest shortened column (max-min fairness).
fn fit(columns: &[Column], width: usize) -> Vec<usize> {
    let (mut widths, mut spare) = (Vec::new(), width.saturating_add(GAP.len()));
    for (least, full) in columns.iter().map(Column::widths) {
        let least = least.min(width);
        let Some(rest) = spare.checked_sub(least + GAP.len()) else {
            break;
        };
        widths.push((least, full));
        spare = rest;
    }
    while spare > 0
        && let Some((width, _)) = widths.iter_mut().filter(|(width, full)| width < full).min()
    {
        *width += 1;
        spare -= 1;
    }
    widths.into_iter().map(|(width, _)| width).collect()
}

fn shorten(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    // Prefixes are measured whole, since an emoji sequence is narrower than its characters.
    let prefixes = text.char_indices().map(|(end, _)| &text[..end]);
    let longest = prefixes.take_while(|prefix| prefix.width() < width).last();
    format!("{}…", longest.unwrap_or_default())
}

/// Shortens and escapes the text of a cell.
fn escape(text: &str) -> String {
    match text.char_indices().nth(CELL_CHARACTERS_MAX) {
        Some((end, _)) => escape_all(&text[..end]) + "…",
        None => escape_all(text),
    }
}

/// Escapes control characters, line separators and the controls of bidirectional text.
pub(crate) fn escape_all(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if character.is_control()
            || matches!(
                character,
                '\u{61c}' | '\u{200e}' | '\u{200f}'
                    | '\u{2028}'..='\u{202e}'
                    | '\u{2066}'..='\u{2069}'
            )
        {
            let _ = write!(escaped, "{}", character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    fn render(items: &str, width: usize) -> Rendered {
        let mut table = Table::default();
        for item in Json::parse(items.as_bytes()).unwrap().children() {
            table.push(item);
        }
        table.render(width)
    }

    const BUGS: &str = r#"[
        {"id": 9, "rev": "0-a", "doc": {"id": 9, "title": "盆栽に水をやるのを忘れた", "votes": 1200, "tags": ["ui"]}},
        {"id": 10, "rev": "0-b", "doc": {"id": 10, "title": "Cafe\u0301 👩‍🌾", "votes": null}}
    ]"#;

    #[test]
    fn columns_align_by_terminal_cells() {
        let expected = [
            "id  title                     votes  tags",
            "--  ------------------------  -----  ------",
            " 9  盆栽に水をやるのを忘れた   1200  [\"ui\"]",
            "10  Cafe\u{301} 👩‍🌾                    null",
        ];
        assert_eq!(render(BUGS, usize::MAX).lines, expected);
    }

    #[test]
    fn text_shrinks_before_columns_are_omitted() {
        assert_eq!(
            render(BUGS, 31).lines[2],
            " 9  盆栽に水を…    1200  [\"ui\"]"
        );
        assert_eq!(render(BUGS, 30).omitted, ["tags"]);
        for width in 1..50 {
            assert!(
                render(BUGS, width)
                    .lines
                    .iter()
                    .all(|line| line.width() <= width),
                "{width}"
            );
        }
    }

    #[test]
    fn control_characters_are_escaped_in_names_and_values() {
        let lines = render(r#"[{"doc": {"a\tb": "\u001b[2J\n\u009b\u202e"}}]"#, 80).lines;
        assert_eq!(
            [&lines[0], &lines[2]],
            [r"a\tb", r"\u{1b}[2J\n\u{9b}\u{202e}"]
        );
    }

    #[test]
    fn equal_names_of_different_sections_stay_apart_and_numbers_keep_their_digits() {
        let item = format!(
            r#"[{{"key": {{"count": 7}}, "value": {{"count": {}}}}}]"#,
            u128::MAX
        );
        assert_eq!(render(&item, 80).lines[2], format!("    7  {}", u128::MAX));
    }
}

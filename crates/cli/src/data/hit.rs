//! The hits of a search as text, with highlighted snippets. No control character of the data reaches the terminal.

use std::ops::Range;

use console::style;
use serde::Deserialize;
use serde_json::Value;

use crate::table::escape_all;

/// An item of the JSON API's response to a search.
#[derive(Deserialize)]
pub(super) struct Hit {
    id: Value,
    #[serde(default)]
    score: f32,
    #[serde(default)]
    snippets: Vec<Snippet>,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Snippet {
    field: String,
    text: String,
    /// In UTF-16 code units.
    matches: Vec<Range<usize>>,
    cut_before: bool,
    cut_after: bool,
}

impl Hit {
    /// Returns a heading, and a line for each field that has text. Without colors, matches are in brackets.
    pub fn render(&self, has_colors: bool) -> String {
        let id = escape_all(self.id.as_str().unwrap_or(&self.id.to_string()));
        let id = style(id).bold().force_styling(has_colors);
        let mut lines = vec![match &self.error {
            Some(error) => format!("{id}  error: {}", escape_all(error)),
            None => format!("{id}  score {:.2}", self.score),
        }];
        for snippet in self.snippets.iter().filter(|one| !one.text.is_empty()) {
            let field = style(escape_all(&snippet.field))
                .dim()
                .force_styling(has_colors);
            lines.push(format!("  {field}: {}", snippet.render(has_colors)));
        }
        lines.join("\n")
    }
}

impl Snippet {
    fn render(&self, has_colors: bool) -> String {
        let units: Vec<_> = self.text.encode_utf16().collect();
        let part = |range: Range<usize>| {
            let text = String::from_utf16_lossy(units.get(range).unwrap_or_default());
            escape_all(&text.replace(char::is_whitespace, " "))
        };
        let (mut line, mut position) = (String::from_iter(self.cut_before.then_some('…')), 0);
        for range in &self.matches {
            let matched = part(range.clone());
            line += &part(position..range.start);
            line += &if has_colors {
                style(matched).red().bold().force_styling(true).to_string()
            } else {
                ["[", &matched, "]"].concat()
            };
            position = range.end;
        }
        line += &part(position..units.len());
        line.extend(self.cut_after.then_some('…'));
        line.split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_highlights_are_terminal_escapes() {
        let hit = json!({"id": "a\u{7}", "score": 1.5, "snippets": [{
            "field": "body",
            "text": "🌳 tree\r\n \u{1b}[2J\u{9b}\u{202e}",
            "matches": [{"start": 3, "end": 7}],
            "cut_before": true, "cut_after": false,
        }]});
        let hit = Hit::deserialize(hit).unwrap();
        let plain = "a\\u{7}  score 1.50\n  body: …🌳 [tree] \\u{1b}[2J\\u{9b}\\u{202e}";
        assert_eq!(hit.render(false), plain);
        let colored = hit.render(true);
        assert!(colored.contains("\u{1b}[1mtree\u{1b}[0m"), "{colored:?}");
        assert_eq!(
            console::strip_ansi_codes(&colored),
            plain.replace("[tree]", "tree")
        );
    }
}

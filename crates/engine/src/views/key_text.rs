//! The fields and the key of a unique view as text, for the message of a violation.

use bonsaidb_collections::IteratorExt;
use bonsaidb_core::internal::catalog::index::IndexDefinition;
use bonsaidb_core::internal::expr::syntax::{DisplayPath, Segment};
use bonsaidb_core::serialization::Value;

/// The most characters of one value.
const VALUE_CHARS_MAX: usize = 100;

/// Returns the name of each column, or nothing for a hand-written view.
pub(super) fn fields(definition: Option<&IndexDefinition>) -> Vec<String> {
    let columns = definition.into_iter().flat_map(|index| &index.columns);
    let names = columns.map(|column| {
        let mut path = column.path.clone();
        path.extend(column.lower.then_some(Segment::Lower));
        DisplayPath(&path).to_string()
    });
    names.collect_vec()
}

/// Returns a key with its fields, as in `team = 1, title = "a"`.
pub(super) fn key(fields: &[String], key: &Value) -> String {
    match (fields, key) {
        ([], _) => shortened(key),
        ([_, _, ..], Value::List(values)) if values.len() == fields.len() => {
            let pairs = fields.iter().zip(values);
            let pairs = pairs.map(|(field, value)| format!("{field} = {}", shortened(value)));
            pairs.collect_vec().join(", ")
        }
        _ => format!("{} = {}", fields.join(", "), shortened(key)),
    }
}

fn shortened(value: &Value) -> String {
    let text = format!("{value:#}");
    match text.char_indices().nth(VALUE_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_quoted_and_bounded() {
        let fields = ["team".to_owned(), "title".to_owned()];
        let pair = Value::List(vec![Value::Unsigned(1), Value::Text("a\n".to_owned())]);
        assert_eq!(key(&fields, &pair), r#"team = 1, title = "a\n""#);
        assert_eq!(key(&fields[..1], &pair), r#"team = [1, "a\n"]"#);
        let long = key(&[], &Value::Text("é".repeat(1_000)));
        assert_eq!(long, format!("\"{}...", "é".repeat(99)));
    }
}

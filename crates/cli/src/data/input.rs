//! What commands are given: by an argument, or by the input.

use std::io::Read;

use serde_json::{Value, json};

/// What was given, or else what comes by the input.
pub(super) fn text(given: Option<String>) -> anyhow::Result<String> {
    if let Some(text) = given {
        return Ok(text);
    }
    let mut text = String::new();
    std::io::stdin().read_to_string(&mut text)?;
    Ok(text)
}

/// JSON as it is; other text as a value of JSON.
pub(super) fn json_or_text(text: &str) -> String {
    match serde_json::from_str::<Value>(text) {
        Ok(_) => text.to_owned(),
        Err(_) => json!(text.trim_end_matches('\n')).to_string(),
    }
}

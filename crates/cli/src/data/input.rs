//! The reading of a command's JSON input, such as the document for `put`, from an argument or standard input.

use std::io;

use anyhow::Result;
use serde_json::{Value, json};

/// Returns the argument, or else reads standard input.
pub(super) fn text(given: Option<String>) -> Result<String> {
    if let Some(given) = given {
        return Ok(given);
    }
    let mut text = io::read_to_string(io::stdin())?;
    // Windows PowerShell may start a pipe or a file with a byte order mark.
    if text.starts_with('\u{feff}') {
        text.remove(0);
    }
    Ok(text)
}

/// Returns JSON unchanged, and any other text as a JSON string.
pub(super) fn json_or_text(text: &str) -> String {
    match serde_json::from_str::<Value>(text) {
        Ok(_) => text.to_owned(),
        Err(_) => json!(text.trim_end_matches(['\r', '\n'])).to_string(),
    }
}

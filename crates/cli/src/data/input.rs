//! The reading of a command's JSON input, such as the document for `put`, from an argument or standard input.

use std::io;

use anyhow::Result;
use serde_json::{Value, json};

/// Returns the argument, or else reads standard input.
pub(super) fn text(given: Option<String>) -> Result<String> {
    Ok(given.map_or_else(|| io::read_to_string(io::stdin()), Ok)?)
}

/// Returns JSON unchanged, and any other text as a JSON string.
pub(super) fn json_or_text(text: &str) -> String {
    match serde_json::from_str::<Value>(text) {
        Ok(_) => text.to_owned(),
        Err(_) => json!(text.trim_end_matches('\n')).to_string(),
    }
}

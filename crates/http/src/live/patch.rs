//! The difference between two results of a live list: the new page, with `[start, count]` for each run of items that the former has.

use std::collections::HashMap;

use bonsaidb_core::internal::value::json::Json;
use bonsaidb_server::internal::fingerprint;

/// The request header with which a client asks for differences.
pub const PATCHES: &str = "bonsaidb-patches";

const START: &str = r#"{"items":"#;

enum Part<'a> {
    Kept { start: usize, count: usize },
    New(&'a str),
}

/// Returns the hashes of a page's items, and its difference from the page with the `former` ones. Other results have neither.
pub fn compare(former: &[u128], body: &[u8]) -> Option<(Vec<u128>, String)> {
    let text = str::from_utf8(body)
        .ok()
        .filter(|text| text.starts_with(r#"{"items":["#))?;
    let items = Json::unchecked(text).children().nth(1)?;
    let positions: HashMap<_, _> = former.iter().zip(0..).collect();
    let (mut hashes, mut parts) = (Vec::new(), Vec::new());
    for item in items.children().map(Json::as_str) {
        // A document may have a field `items` too, with any number of any values.
        if !item.starts_with(r#"{""#) || item.len() < size_of::<u128>() {
            return None;
        }
        let hash = fingerprint(item);
        match (positions.get(&hash), parts.last_mut()) {
            (Some(at), Some(Part::Kept { start, count })) if *at == *start + *count => *count += 1,
            (Some(&start), _) => parts.push(Part::Kept { start, count: 1 }),
            (None, _) => parts.push(Part::New(item)),
        }
        hashes.push(hash);
    }
    let parts = parts.iter().map(|part| match part {
        Part::Kept { start, count } => format!("[{start},{count}]"),
        Part::New(item) => (*item).to_owned(),
    });
    let (parts, rest) = (
        parts.collect::<Vec<_>>().join(","),
        &text[START.len() + items.as_str().len()..],
    );
    Some((hashes, format!("{START}[{parts}]{rest}")))
}

//! A fuzz target for parsing filter expressions and evaluating them on JSON: no panic, and time bounded by the input
//! length.

#![no_main]

use std::time::{Duration, Instant};

use bonsaidb_core::filter::{Budget, Filter};
use bonsaidb_core::json::Json;
use libfuzzer_sys::fuzz_target;

const DOCUMENT: &[u8] = br#"{"a": [{"a": [1, 2.5, "b"]}, null], "b": "text", "c": true}"#;

fuzz_target!(|input: &str| {
    let started = Instant::now();
    let (filter, document) = input.split_once('\n').unwrap_or((input, ""));
    if let Ok(filter) = filter.parse::<Filter>() {
        for path in filter.paths() {
            let _ = bonsaidb_core::json::check_path::<bonsaidb_core::admin::PermissionGroup>(&path);
        }
        for document in [DOCUMENT, document.as_bytes()]
            .map(Json::parse)
            .into_iter()
            .flatten()
        {
            let _ = filter.matches(document, &mut Budget::for_document(document));
        }
    }
    assert!(started.elapsed() < Duration::from_secs(2));
});

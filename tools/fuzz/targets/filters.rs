//! A fuzz target for parsing filter expressions and evaluating them: no panic, and time bounded by the input
//! length.

#![no_main]

use std::time::{Duration, Instant};

use bonsaidb_core::admin::PermissionGroup;
use bonsaidb_core::internal::expr::evaluate::{Contents, Evaluator};
use bonsaidb_core::internal::expr::syntax::Filter;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::schema::Collection;
use libfuzzer_sys::fuzz_target;

const DOCUMENT: &[u8] = br#"{"a": [{"a": [1, 2.5, "b"]}, null], "b": "text", "c": true}"#;

#[derive(Collection)]
#[collection(name = "untyped", serialization = None)]
struct Untyped;

fuzz_target!(|input: &str| {
    let started = Instant::now();
    let (filter, document) = input.split_once('\n').unwrap_or((input, ""));
    if let Ok(filter) = filter.parse::<Filter>() {
        let _ = Evaluator::of::<PermissionGroup>().predicate(&filter);
        let mut evaluator = Evaluator::of::<Untyped>();
        let predicate = evaluator.predicate(&filter);
        for document in [DOCUMENT, document.as_bytes()]
            .map(Json::parse)
            .into_iter()
            .flatten()
        {
            if let (Ok(predicate), Ok(contents)) = (&predicate, bonsaidb_pot::to_vec(&document)) {
                let _ = evaluator
                    .row(&[0; 8], Contents::Plain(&contents))
                    .matches(predicate);
            }
        }
    }
    assert!(started.elapsed() < Duration::from_secs(2));
});

//! The limits that bound a server's memory for one request of an import.

use std::ops::ControlFlow;

use bonsaidb_transfer::import::{Csv, Existing, Import};
use bonsaidb_transfer::internal::remote::{self, LineOptions};

use crate::support::{Note, fails, open};

#[test]
fn a_request_has_a_limited_number_of_lines() {
    let options = LineOptions {
        is_atomic: false,
        existing: Existing::Fail,
        renumbers: false,
        skips_reference_checks: false,
    };
    let lines = "{}\n".repeat(100_001);
    fails(
        remote::store_lines(&open::<Note>(), "rows", lines.as_bytes(), options),
        "100,000 lines",
    );
}

#[test]
fn the_widest_table_fits_into_a_call() {
    let names = (0..2_000)
        .map(|index| format!("{index:0131}"))
        .collect::<Vec<_>>();
    let (db, csv) = (
        open::<Note>(),
        format!("{}\n{}", names.join(","), ",".repeat(1_999)),
    );
    let report = Import::new().run_remote(
        &mut Csv::new("wide", csv.as_bytes()).unwrap(),
        &|call| remote::serve(&db, "rows", &call),
        &mut |_| ControlFlow::Continue(()),
    );
    assert_eq!(report.unwrap().stored, 1);
}

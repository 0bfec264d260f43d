//! A test that runs the conformance suite on the WebAssembly client in Chromium. `BONSAIDB_ONLY=documents` selects a
//! part.

use std::time::Duration;

use bonsaidb_browser::{Chromium, Host, pages};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: needs Chromium, and pages that `.ci/ignored` compiles"]
async fn the_suites_pass_in_a_browser() {
    let pages = pages();
    let filter = std::env::var("BONSAIDB_ONLY").unwrap_or_default();
    let mut host = Host::start(&pages, &filter).await.unwrap();
    let mut chromium = Chromium::start().await.unwrap();
    chromium.open(&host.url()).await.unwrap();
    let failed = host.results(Duration::from_secs(60)).await.unwrap();
    assert!(failed.is_empty(), "{failed:#?}");
}

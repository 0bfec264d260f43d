//! The entry point of the browser conformance tests: the test page in WebAssembly, and its host server natively.
//!
//! To use any browser, run `tools/browser/build FOLDER bonsaidb-browser`, then `cargo run --package bonsaidb-browser --
//! FOLDER`.

#[cfg(target_family = "wasm")]
mod page;

#[cfg(target_family = "wasm")]
fn main() {
    page::start();
}

#[cfg(not(target_family = "wasm"))]
#[tokio::main]
async fn main() -> anyhow::Result<()> {
    use std::time::Duration;

    use anyhow::Context;
    use bonsaidb_browser::Host;

    let folder = std::env::args_os()
        .nth(1)
        .context("usage: bonsaidb-browser FOLDER")?;
    let mut host = Host::start(folder.as_ref(), "").await?;
    println!("open {} in a browser", host.url());
    let failed = host.results(Duration::from_secs(600)).await?;
    anyhow::ensure!(failed.is_empty(), "failed: {failed:#?}");
    Ok(())
}

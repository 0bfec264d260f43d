//! An example web application: a shared to-do list with live updates in every open tab.
//!
//! Compiled to WebAssembly, this program is the browser client. Compiled natively, it is the server. Both share the
//! `Task` type.

#[cfg(target_family = "wasm")]
mod page;
#[cfg(not(target_family = "wasm"))]
mod server;

use bonsaidb::core::schema::Collection;
use serde::{Deserialize, Serialize};

/// The name of the database.
const DATABASE: &str = "todo";

/// A to-do item.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Task {
    text: String,
    done: bool,
}

#[cfg(target_family = "wasm")]
fn main() {
    page::start();
}

#[cfg(not(target_family = "wasm"))]
#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    server::run(std::env::args_os().skip(1)).await
}

//! The `list` and `query` commands: range scans of a collection and of a view.

use anyhow::Result;
use bonsaidb_http::gateway::NDJSON;
use clap::Args;

use super::print::show;
use super::selection::{Range, ViewPath};
use crate::output::Output;
use crate::target::{Target, get};

#[derive(Args, Clone, Debug)]
pub(super) struct List {
    /// The collection
    collection: String,
    #[command(flatten)]
    range: Range,
    /// A filter, such as 'total > 10 && paid'. It scans all documents
    #[arg(long = "where", value_name = "EXPRESSION")]
    expression: Option<String>,
    /// Print them again when they change
    #[arg(long)]
    watch: bool,
}

impl List {
    pub async fn execute(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let mut request = get(["db", database, "docs", &self.collection]);
        if let Some(expression) = self.expression {
            request = request.with_query("where", &expression);
        }
        let request = self
            .range
            .add_to_query(request)
            .with_header("accept", NDJSON);
        let watched = self.watch.then_some(&*self.collection);
        show(target, database, watched, request, output).await
    }
}

#[allow(clippy::struct_excessive_bools)] // command-line flags
#[derive(Args, Clone, Debug)]
pub(super) struct Query {
    /// The view, such as notes/by-color
    #[arg(value_parser = ViewPath::parse)]
    view: ViewPath,
    #[command(flatten)]
    range: Range,
    /// Include the documents
    #[arg(long)]
    docs: bool,
    /// Reduce all values
    #[arg(long, conflicts_with = "docs")]
    reduce: bool,
    /// Reduce the values of each key
    #[arg(long, conflicts_with_all = ["docs", "reduce"])]
    group: bool,
    /// Succeed even if the view skips unreadable documents
    #[arg(long)]
    skip_unreadable: bool,
    /// Read the index without updating it first
    #[arg(long, conflicts_with = "watch")]
    stale: bool,
    /// Print it again when it changes
    #[arg(long)]
    watch: bool,
}

impl Query {
    pub async fn execute(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let ViewPath { collection, view } = &self.view;
        let mut request = get(["db", database, "views", collection, view]);
        let flags = [
            ("docs", self.docs),
            ("reduce", self.reduce),
            ("group", self.group),
            ("skip_unreadable", self.skip_unreadable),
            ("stale", self.stale),
        ];
        for (name, _) in flags.iter().filter(|(_, is_set)| *is_set) {
            request = request.with_query(name, "true");
        }
        let request = self
            .range
            .add_to_query(request)
            .with_header("accept", NDJSON);
        let watched = self.watch.then_some(&**collection);
        show(target, database, watched, request, output).await
    }
}

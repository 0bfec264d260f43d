//! The `list` and `query` commands: queries of a collection, and range scans of a view.

use anyhow::Result;
use bonsaidb_http::gateway::NDJSON;
use clap::Args;

use super::print::{Presentation, Shape};
use super::selection::{Range, ViewPath, with_flags, with_values};
use crate::output::Output;
use crate::target::{Target, get};

#[allow(clippy::struct_excessive_bools)] // command-line flags
#[derive(Args, Clone, Debug)]
pub(super) struct List {
    /// The collection
    collection: String,
    /// Only documents that match, such as 'total > 10 && paid'
    #[arg(long = "where", value_name = "FILTER")]
    filter: Option<String>,
    /// Sort by these fields, such as -created,title, where - is descending
    #[arg(
        long,
        value_name = "FIELDS",
        allow_hyphen_values = true,
        conflicts_with = "desc"
    )]
    order: Option<String>,
    /// Print only these fields, such as title,address.city
    #[arg(long, conflicts_with_all = ["count", "reduce", "group"])]
    fields: Option<String>,
    /// Print the number of documents
    #[arg(long, conflicts_with = "reduce")]
    count: bool,
    /// Print reductions, such as 'count,sum(votes)'; also min, max and average
    #[arg(long, value_name = "REDUCTIONS")]
    reduce: Option<String>,
    /// Count or reduce for each value of these fields
    #[arg(long, value_name = "FIELDS")]
    group: Option<String>,
    /// Run the query, and print its plan and an index that would help
    #[arg(long, conflicts_with_all = ["watch", "table"])]
    explain: bool,
    /// Fail instead of scanning the collection
    #[arg(long)]
    require_index: bool,
    /// Succeed even if some documents are unreadable
    #[arg(long)]
    skip_unreadable: bool,
    #[command(flatten)]
    range: Range,
    /// Leave out this many results at the start
    #[arg(long, value_name = "NUMBER")]
    skip: Option<u32>,
    #[command(flatten)]
    presentation: Presentation,
}

impl List {
    pub async fn execute(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let shape = match (&self.group, &self.reduce) {
            (None, None) if self.count => Shape::Value,
            (None, None) => self.range.shape(),
            _ => Shape::LimitedRows,
        };
        let values = [
            ("where", self.filter),
            ("order", self.order),
            ("fields", self.fields),
            ("reduce", self.reduce),
            ("group", self.group),
            ("skip", self.skip.map(|skip| skip.to_string())),
        ];
        let flags = [
            ("count", self.count),
            ("explain", self.explain),
            ("require_index", self.require_index),
            ("skip_unreadable", self.skip_unreadable),
        ];
        let request = self
            .range
            .add_to_query(get(["db", database, "docs", &self.collection]));
        let request = with_flags(with_values(request, values), flags);
        if self.explain && !output.is_machine_readable {
            // Without this header, it would be the plan of one page.
            let request = request.with_header("accept", NDJSON);
            let explanation = target.request_json(request).await?;
            output.line(explanation["text"].as_str().unwrap_or_default());
            return Ok(());
        }
        let source = (database, &*self.collection);
        self.presentation
            .show(target, source, request, shape, self.skip_unreadable, output)
            .await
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
    #[command(flatten)]
    presentation: Presentation,
}

impl Query {
    pub async fn execute(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let ViewPath { collection, view } = &self.view;
        let request = get(["db", database, "views", collection, view]);
        let flags = [
            ("docs", self.docs),
            ("reduce", self.reduce),
            ("group", self.group),
            ("skip_unreadable", self.skip_unreadable),
            ("stale", self.stale),
        ];
        let shape = if self.reduce {
            Shape::Value
        } else {
            self.range.shape()
        };
        let request = self.range.add_to_query(with_flags(request, flags));
        self.presentation
            .show(
                target,
                (database, collection),
                request,
                shape,
                self.skip_unreadable,
                output,
            )
            .await
    }
}

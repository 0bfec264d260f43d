//! The `list`, `search` and `query` commands: queries of a collection, and range scans of a view.

use anyhow::Result;
use bonsaidb_http::internal::gateway::{NDJSON, Request};
use clap::Args;

use super::print::{Presentation, Shape};
use super::selection::{Range, ViewPath, with_flags, with_values};
use crate::output::Output;
use crate::target::{Target, get};

/// The default number of words in a printed snippet.
const SNIPPET_WORDS: u16 = 16;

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
    /// Print only these fields, such as 'title,customer.name,price * count'
    #[arg(long, conflicts_with_all = ["count", "reduce", "group"])]
    fields: Option<String>,
    /// Print the number of documents
    #[arg(long, conflicts_with = "reduce")]
    count: bool,
    /// Print reductions, such as 'count,sum(votes)'; also min, max, average and `count_distinct`
    #[arg(long, value_name = "REDUCTIONS")]
    reduce: Option<String>,
    /// Count or reduce for each value of these fields; --order and --limit then apply to the groups
    #[arg(long, value_name = "FIELDS")]
    group: Option<String>,
    /// Only groups that match, such as 'sum(total) > 100'
    #[arg(long, value_name = "FILTER", requires = "group")]
    having: Option<String>,
    /// Add related documents, such as 'customer,referrers(lines, order)'
    #[arg(long, value_name = "REFERENCES", conflicts_with_all = ["count", "reduce", "group"])]
    include: Option<String>,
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
        let request = get(["db", database, "docs", &self.collection]);
        self.send(request, target, database, output).await
    }

    /// Adds the options to a request, and prints its result.
    async fn send(
        self,
        request: Request,
        target: &Target,
        database: &str,
        output: &Output,
    ) -> Result<()> {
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
            ("having", self.having),
            ("include", self.include),
            ("skip", self.skip.map(|skip| skip.to_string())),
        ];
        let flags = [
            ("count", self.count),
            ("explain", self.explain),
            ("require_index", self.require_index),
            ("skip_unreadable", self.skip_unreadable),
        ];
        let request = self.range.add_to_query(request);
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

#[derive(Args, Clone, Debug)]
pub(super) struct Search {
    #[command(flatten)]
    list: List,
    /// The words, such as 'crash* "saving a report" title:draft'
    #[arg(allow_hyphen_values = true)]
    text: String,
    /// Treat the last word as a prefix
    #[arg(long)]
    as_you_type: bool,
    /// Let `-` before a word or a phrase exclude it
    #[arg(long)]
    exclusions: bool,
    /// The length of snippets: by default 16 words, and none in JSON
    #[arg(long, value_name = "WORDS", conflicts_with_all = ["count", "reduce", "group"])]
    snippets: Option<u16>,
}

impl Search {
    pub async fn execute(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let mut list = self.list;
        let has_documents = !list.count && [&list.fields, &list.reduce, &list.group] == [&None; 3];
        let shows_hits =
            has_documents && self.snippets != Some(0) && list.presentation.is_text(output);
        list.presentation.shows_hits = shows_hits;
        let words = self.snippets.or(shows_hits.then_some(SNIPPET_WORDS));
        let values = [
            ("search", Some(self.text)),
            ("snippets", words.map(|words| words.to_string())),
        ];
        let request = with_values(get(["db", database, "docs", &list.collection]), values);
        let request = with_flags(
            request,
            [
                ("as_you_type", self.as_you_type),
                ("exclusions", self.exclusions),
            ],
        );
        list.send(request, target, database, output).await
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

//! Command-line arguments that the data commands share: a document id, a key range and a view name.

use bonsaidb_http::internal::gateway::{Method, Request};
use clap::Args;

use super::print::Shape;

/// Adds the parameters that have a value.
pub(super) fn with_values<const N: usize>(
    request: Request,
    values: [(&str, Option<String>); N],
) -> Request {
    values
        .into_iter()
        .fold(request, |request, (name, value)| match value {
            Some(value) => request.with_query(name, &value),
            None => request,
        })
}

/// Adds the flags that are set.
pub(super) fn with_flags<const N: usize>(request: Request, flags: [(&str, bool); N]) -> Request {
    with_values(
        request,
        flags.map(|(name, is_set)| (name, is_set.then(|| "true".to_owned()))),
    )
}

// One document. A doc comment here would replace the help of the commands.
#[derive(Args, Clone, Debug)]
pub(super) struct DocumentRef {
    /// Its collection
    pub collection: String,
    /// Its id
    pub id: String,
    /// Require this revision: its number, or a prefix such as 3-9f0c
    #[arg(long, value_name = "REVISION")]
    pub rev: Option<String>,
}

impl DocumentRef {
    pub fn request(&self, method: Method, database: &str) -> Request {
        let request = Request::new(method, ["db", database, "docs", &self.collection, &self.id]);
        match &self.rev {
            Some(revision) => request.with_header("if-match", revision.clone()),
            None => request,
        }
    }
}

/// A key range.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct Range {
    /// Only this key
    #[arg(long, conflicts_with_all = ["prefix", "from", "to"])]
    key: Option<String>,
    /// Only keys with this prefix
    #[arg(long, conflicts_with_all = ["from", "to"])]
    prefix: Option<String>,
    /// The start of the key range
    #[arg(long, value_name = "KEY")]
    from: Option<String>,
    /// The end of the key range
    #[arg(long, value_name = "KEY")]
    to: Option<String>,
    /// Descending order
    #[arg(long)]
    desc: bool,
    /// The maximum number of results
    #[arg(long, value_name = "NUMBER")]
    limit: Option<u32>,
}

impl Range {
    pub const fn shape(&self) -> Shape {
        match self.limit {
            Some(_) => Shape::LimitedRows,
            None => Shape::Rows,
        }
    }

    pub fn add_to_query(self, request: Request) -> Request {
        let limit = self.limit.map(|limit| limit.to_string());
        let desc = self.desc.then(|| "true".to_owned());
        let all = [
            ("key", self.key),
            ("prefix", self.prefix),
            ("from", self.from),
            ("to", self.to),
            ("limit", limit),
            ("desc", desc),
        ];
        with_values(request, all)
    }
}

/// A view and its collection: `notes/by-color`, or `notes.by-color`.
#[derive(Clone, Debug)]
pub(super) struct ViewPath {
    pub collection: String,
    pub view: String,
}

impl ViewPath {
    pub fn parse(text: &str) -> Result<Self, String> {
        let parts = text.split_once('/').or_else(|| text.rsplit_once('.'));
        let help = "expected a collection and a view, as in notes/by-color";
        let (collection, view) = parts.ok_or(help)?;
        Ok(Self {
            collection: collection.to_owned(),
            view: view.to_owned(),
        })
    }
}

//! The `patch` and `delete` commands, which change one document or those that match a filter.

use anyhow::Result;
use bonsaidb_http::internal::gateway::{Method, Request};
use clap::{ArgGroup, Args};
use indicatif::HumanCount;

use super::input::text;
use super::selection::{DocumentRef, with_flags, with_values};
use crate::failure::{USAGE, failure};
use crate::output::Output;
use crate::target::Target;

// The documents to change. A doc comment here would replace the help of the commands.
#[allow(clippy::struct_excessive_bools)] // command-line flags
#[derive(Args, Clone, Debug)]
#[command(group(ArgGroup::new("many").args(["filter", "all"])))]
pub(super) struct Change {
    /// The collection
    collection: String,
    /// The id of one document. Leave it out with --where or --all
    id: Option<String>,
    /// Require this revision: its number, or a prefix such as 3-9f0c
    #[arg(long, value_name = "REVISION")]
    rev: Option<String>,
    /// All documents that match, such as 'total > 10 && paid', in one transaction
    #[arg(long = "where", value_name = "FILTER")]
    filter: Option<String>,
    /// All documents of the collection
    #[arg(long)]
    all: bool,
    /// Only count the documents, and change nothing
    #[arg(long, requires = "many")]
    dry_run: bool,
    /// At most this many documents
    #[arg(long, value_name = "NUMBER", requires = "many")]
    limit: Option<u32>,
    /// The order in which --limit takes them, such as -created,title
    #[arg(
        long,
        value_name = "FIELDS",
        allow_hyphen_values = true,
        requires = "limit"
    )]
    order: Option<String>,
    /// Use several transactions, as shards and very many documents need
    #[arg(long, requires = "many")]
    non_atomic: bool,
    /// Fail instead of scanning the collection
    #[arg(long, requires = "many")]
    require_index: bool,
    /// Leave unreadable documents alone instead of failing
    #[arg(long, requires = "many")]
    skip_unreadable: bool,
}

impl Change {
    pub async fn patch(
        mut self,
        fields: Option<String>,
        target: &Target,
        database: &str,
        output: &Output,
    ) -> Result<()> {
        // Without an id, the fields are the second argument.
        let is_by_filter = self.is_by_filter();
        let fields = fields.or_else(|| self.id.take_if(|_| is_by_filter));
        let request = self
            .request(Method::Patch, database)?
            .with_header("prefer", "return=minimal")
            .with_body(text(fields)?);
        self.send(request, "patched", target, output).await
    }

    pub async fn delete(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let request = self.request(Method::Delete, database)?;
        self.send(request, "deleted", target, output).await
    }

    const fn is_by_filter(&self) -> bool {
        self.all || self.filter.is_some()
    }

    fn request(&self, method: Method, database: &str) -> Result<Request> {
        let Self {
            collection,
            id,
            rev,
            filter,
            order,
            ..
        } = self.clone();
        if id.is_some() == self.is_by_filter() {
            return Err(failure(
                USAGE,
                "choose the documents in one way: by an id, `--where` or `--all`",
            ));
        }
        if let Some(id) = id {
            return Ok(DocumentRef {
                collection,
                id,
                rev,
            }
            .request(method, database));
        }
        // Not a conflict in clap, which would waive the `requires` of `--dry-run` whenever `--rev` is given.
        if rev.is_some() {
            return Err(failure(
                USAGE,
                "`--rev` is for one document, and needs its id",
            ));
        }
        let limit = self.limit.map(|limit| limit.to_string());
        let values = [("where", filter), ("order", order), ("limit", limit)];
        let flags = [
            ("all", self.all),
            ("dry_run", self.dry_run),
            ("non_atomic", self.non_atomic),
            ("require_index", self.require_index),
            ("skip_unreadable", self.skip_unreadable),
        ];
        let request = Request::new(method, ["db", database, "docs", &collection]);
        Ok(with_flags(with_values(request, values), flags))
    }

    async fn send(
        &self,
        request: Request,
        verb: &str,
        target: &Target,
        output: &Output,
    ) -> Result<()> {
        let response = target.request_json(request).await?;
        match response["matched"].as_u64() {
            Some(count) if !output.is_machine_readable => {
                let documents = format!(
                    "{} document{}",
                    HumanCount(count),
                    if count == 1 { "" } else { "s" }
                );
                output.line(&if self.dry_run {
                    format!("{documents} would be {verb}; nothing has changed")
                } else {
                    format!("{verb} {documents}")
                });
            }
            _ if response.is_null() => {}
            _ => output.print(&response),
        }
        Ok(())
    }
}

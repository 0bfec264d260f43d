//! The printing of JSON API responses, as JSON or as tables: once, or again on each change with `--watch`.

use anyhow::Result;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_http::internal::gateway::{Body, JOINED, NDJSON, Request};
use clap::Args;
use indicatif::HumanCount;

use super::hit::Hit;
use crate::failure::failure;
use crate::output::Output;
use crate::table::Table;
use crate::target::{Target, collect_body, get};

/// The number of rows that a terminal shows without `--limit` or `--table`.
const PREVIEW_ROWS: u64 = 100;
const PREVIEW_HITS: u64 = 10;
/// The number of rows that are aligned together. A longer result is several tables.
const TABLE_ROWS: usize = 1_000;

// The output options of `list`, `search` and `query`. A doc comment here would replace their help.
#[derive(Args, Clone, Copy, Debug)]
pub(super) struct Presentation {
    /// Print all results as a table, even in a pipe
    #[arg(long, conflicts_with = "json")]
    table: bool,
    /// Print them again when they change
    #[arg(long)]
    watch: bool,
    /// Whether rows are shown by their snippets.
    #[arg(skip)]
    pub shows_hits: bool,
}

/// The form of a result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    Value,
    /// Rows whose number the request limits.
    LimitedRows,
    Rows,
}

impl Presentation {
    /// Returns whether rows are printed as text rather than JSON.
    pub const fn is_text(self, output: &Output) -> bool {
        self.table || !output.is_machine_readable
    }

    /// Prints the result of a query of `collection`. Afterwards, it fails if a document was unreadable, unless it is watching.
    pub async fn show(
        self,
        target: &Target,
        (database, collection): (&str, &str),
        request: Request,
        shape: Shape,
        skip_unreadable: bool,
        output: &Output,
    ) -> Result<()> {
        let mut request = request.with_header("accept", NDJSON);
        let is_table = shape != Shape::Value && self.is_text(output);
        let rows = if self.shows_hits {
            PREVIEW_HITS
        } else {
            PREVIEW_ROWS
        };
        let preview = (is_table && !self.table && shape == Shape::Rows).then_some(rows);
        if preview.is_some() {
            request = request.with_query("limit", &(rows + 1).to_string());
        }
        let printer = || Printer {
            table: is_table.then(Table::default),
            preview,
            shows_hits: self.shows_hits,
            unreadable: (!skip_unreadable && !self.watch && shape != Shape::Value).then_some(0),
            ..Printer::json(output)
        };
        if !self.watch {
            return printer().print(target.request(request).await?.body).await;
        }
        if target.is_local() {
            return Err(cannot_watch());
        }
        let mut follow = get(["db", database, "events"]).with_query("changes", collection);
        let headers = target.request(request.clone()).await?.headers;
        for (_, joined) in headers.iter().filter(|(name, _)| name == JOINED) {
            follow = follow.with_query("changes", &joined.parse::<CollectionName>()?.to_string());
        }
        // Subscribe before the result is read, so that no change is missed.
        let Body::Stream(mut changes) = target.request(follow).await?.body else {
            return Ok(());
        };
        let mut last = None;
        while !output.is_closed() {
            let response = collect_body(target.request(request.clone()).await?.body).await?;
            if last.as_ref() != Some(&response) {
                if last.replace(response.clone()).is_some() {
                    output.line("");
                }
                printer().print(Body::Whole(response)).await?;
            }
            if changes.next().await?.is_none() {
                break;
            }
        }
        Ok(())
    }
}

/// The error for watching a storage that this process has locked.
pub(super) fn cannot_watch() -> anyhow::Error {
    let text = "while this command has the folder open, nothing else can change it: start `serve` \
                first, then repeat this command";
    failure(1, text)
}

/// Streams a response to the output, as JSON.
pub(super) async fn lines(target: &Target, request: Request, output: &Output) -> Result<()> {
    Printer::json(output)
        .print(target.request(request).await?.body)
        .await
}

/// The writer of one response.
struct Printer<'a> {
    output: &'a Output,
    /// The rows that are not printed yet, or `None` for JSON.
    table: Option<Table>,
    rows: u64,
    /// The number of rows to print, unless it is all.
    preview: Option<u64>,
    shows_hits: bool,
    /// The number of unreadable documents, if they are an error.
    unreadable: Option<usize>,
}

impl<'a> Printer<'a> {
    const fn json(output: &'a Output) -> Self {
        Self {
            output,
            table: None,
            rows: 0,
            preview: None,
            shows_hits: false,
            unreadable: None,
        }
    }

    async fn print(mut self, body: Body) -> Result<()> {
        let read = self.read(body).await;
        self.flush();
        read?;
        match self.rows {
            _ if self.table.is_none() || self.output.is_closed() => {}
            _ if self.is_cut() => eprintln!(
                "(the first {} rows: `--limit` shows more, and `--table` all)",
                self.preview.unwrap_or_default()
            ),
            1 => eprintln!("(1 row)"),
            rows => eprintln!("({} rows)", HumanCount(rows)),
        }
        if let Some(count @ 1..) = self.unreadable {
            anyhow::bail!(
                "{count} of the documents could not be read: their rows have the reason, and \
                 `--skip-unreadable` accepts them"
            );
        }
        Ok(())
    }

    fn is_cut(&self) -> bool {
        self.preview.is_some_and(|rows| self.rows > rows)
    }

    async fn read(&mut self, body: Body) -> Result<()> {
        let mut chunks = match body {
            Body::Whole(body) => return self.push(&body),
            Body::Stream(chunks) => chunks,
        };
        // A chunk may end within a line.
        let mut rest = Vec::new();
        while let Some(chunk) = chunks.next().await? {
            rest.extend_from_slice(&chunk);
            if let Some(end) = rest.iter().rposition(|byte| *byte == b'\n') {
                let next = rest.split_off(end + 1);
                self.push(&rest)?;
                rest = next;
            }
            if self.output.is_closed() {
                return Ok(());
            }
            // The shell cancels a command only where it yields.
            tokio::task::yield_now().await;
        }
        self.push(&rest)
    }

    /// Takes JSON lines, each of which is a row or an array of rows.
    fn push(&mut self, lines: &[u8]) -> Result<()> {
        if let Some(count) = &mut self.unreadable {
            *count += String::from_utf8_lossy(lines)
                .lines()
                .filter(|line| is_error_item(line))
                .count();
        }
        if self.table.is_none() {
            self.output.print_lines(lines);
            return Ok(());
        }
        for line in lines.split(|byte| *byte == b'\n') {
            match line.first() {
                None => {}
                Some(b'[') => Json::parse(line)?
                    .children()
                    .for_each(|row| self.push_row(row)),
                Some(_) if self.shows_hits => self.push_hit(&serde_json::from_slice(line)?),
                Some(_) => self.push_row(Json::parse(line)?),
            }
        }
        Ok(())
    }

    fn push_hit(&mut self, hit: &Hit) {
        self.rows += 1;
        if !self.is_cut() {
            self.output.line(&hit.render(console::colors_enabled()));
        }
    }

    fn push_row(&mut self, row: Json<'_>) {
        if self
            .table
            .as_ref()
            .is_some_and(|table| table.rows() == TABLE_ROWS)
        {
            self.flush();
            self.output.line("");
        }
        self.rows += 1;
        if !self.is_cut()
            && let Some(table) = &mut self.table
        {
            table.push(row);
        }
    }

    fn flush(&mut self) {
        let Some(table) = self.table.as_mut().filter(|table| table.rows() > 0) else {
            return;
        };
        let rendered = std::mem::take(table).render(Output::width());
        self.output.line(&rendered.lines.join("\n"));
        if !rendered.omitted.is_empty() {
            eprintln!(
                "(no room for {}: see `list --fields` and `--json`)",
                rendered.omitted.join(", ")
            );
        }
    }
}

/// Returns whether a line stands for an unreadable document.
fn is_error_item(line: &str) -> bool {
    line.contains(r#""error":"#)
        && serde_json::from_str::<serde_json::Value>(line)
            .is_ok_and(|item| item["error"].is_string())
}

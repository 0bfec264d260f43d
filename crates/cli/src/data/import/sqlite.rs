//! `import --sqlite`: one run of the import pipeline for each table of a file.

use std::path::Path;

use anyhow::{Context, Result};
use bonsaidb_http::internal::gateway::{Method, NDJSON, Request};
use bonsaidb_transfer::import::{Source, SqliteFile, SqliteTable};
use bonsaidb_transfer::internal::{SqlitePlan, remote};
use serde_json::Value;

use super::{Import, explain, forward, send};
use crate::failure::{USAGE, failure};
use crate::target::{Target, get, items};

impl Import {
    pub(super) async fn run_sqlite(
        &self,
        target: &Target,
        database: &str,
        path: &Path,
    ) -> Result<()> {
        let SqlitePlan { steps, left_out } = self.plan(target, database, path).await?;
        let mut columns = self
            .id
            .iter()
            .chain(&self.ignore)
            .chain(&self.text)
            .chain(self.rename.iter().map(|(column, _)| column));
        if let Some(name) = columns.find(|name| {
            steps
                .iter()
                .all(|(table, ..)| column_of(table, name).is_none())
        }) {
            return Err(failure(
                USAGE,
                format!(
                    "no table has a column `{name}` that takes options: check its spelling. If \
                     `export` has written the file, its columns take none: change them with SQL"
                ),
            ));
        }
        if self.name.is_some() && steps.len() > 1 {
            return Err(failure(USAGE, "`--name` needs a single `--table`"));
        }
        for (_, collection, _) in steps.iter().filter(|_| self.renumber) {
            // An import of no lines is refused for the same reason, and no table is stored by then.
            let empty = Request::new(Method::Post, ["db", database, "docs", collection])
                .with_header("content-type", NDJSON);
            target.request(empty.with_query("renumber", "true")).await?;
        }
        if !left_out.is_empty() {
            eprintln!(
                "warning: these tables have no collection, and are left out: {}. `--table \
                 TABLE=COLLECTION` chooses one",
                left_out.join(", ")
            );
        }
        let (count, mut unchecked) = (steps.len(), Vec::new());
        for (index, (table, collection, precedes_targets)) in steps.into_iter().enumerate() {
            let (name, options) = (
                table.name().to_owned(),
                self.for_table(&table, precedes_targets),
            );
            eprintln!("{name} -> {collection}");
            let imported = options
                .run(target, database, &collection, None, || Ok(Box::new(table)))
                .await;
            if imported.is_err() && index > 0 {
                eprintln!("{index} of {count} tables are imported. --resume skips them");
            }
            let report = imported.with_context(|| format!("table `{name}`"))?;
            unchecked.extend(report.has_deferred_checks.then_some(collection));
        }
        for collection in unchecked {
            check_references(target, database, &collection).await?;
        }
        Ok(())
    }

    async fn plan(&self, target: &Target, database: &str, path: &Path) -> Result<SqlitePlan> {
        let description = target
            .request_json(get(["db", database]).with_query("brief", "true"))
            .await?;
        let text = |name: &Value| name.as_str().unwrap_or_default().to_owned();
        let collections = items(&description["collections"]).map(|one| {
            (
                text(&one["name"]),
                items(&one["references"]).map(text).collect(),
            )
        });
        let chosen = self.table.iter().map(|text| {
            text.rsplit_once('=')
                .map_or((&**text, None), |(table, collection)| {
                    (table, Some(collection))
                })
        });
        Ok(SqliteFile::open(path)?.plan(&collections.collect(), &chosen.collect::<Vec<_>>())?)
    }

    /// Returns the options without those for the columns of other tables.
    fn for_table(&self, table: &SqliteTable, precedes_targets: bool) -> Self {
        let own = |names: &[String]| {
            names
                .iter()
                .filter_map(|name| column_of(table, name))
                .collect()
        };
        let rename = self
            .rename
            .iter()
            .filter_map(|(name, field)| Some((column_of(table, name)?, field.clone())));
        Self {
            id: own(&self.id),
            ignore: own(&self.ignore),
            text: own(&self.text),
            unit: self
                .unit
                .iter()
                .map(|(name, unit)| (column_of(table, name).unwrap_or(name.clone()), *unit))
                .collect(),
            rename: rename.collect(),
            precedes_targets,
            ..self.clone()
        }
    }
}

/// Runs the deferred reference checks of a collection.
async fn check_references(target: &Target, database: &str, collection: &str) -> Result<()> {
    let (sender, calls) = tokio::sync::mpsc::channel(1);
    let checking =
        tokio::task::spawn_blocking(move || remote::check_references(&|call| send(&sender, call)));
    let request = Request::new(Method::Post, ["db", database, "docs", collection]);
    forward(target, request, calls).await.context(
        "all rows are stored, but their references are not checked. Continue with --resume",
    )?;
    checking.await?.map_err(|error| explain(error, None))
}

/// Finds the column that `COLUMN` or `TABLE.COLUMN` names.
fn column_of(table: &SqliteTable, text: &str) -> Option<String> {
    let mut names = table
        .describe()
        .columns
        .into_iter()
        .map(|column| column.name);
    names.find(|name| {
        name.eq_ignore_ascii_case(text)
            || format!("{}.{name}", table.name()).eq_ignore_ascii_case(text)
    })
}

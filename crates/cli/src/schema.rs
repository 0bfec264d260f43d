//! The `schema` command, with `schema check`: what this program would refuse, rewrite and rebuild in a folder or on a server.
//!
//! The check gets the records of each database by the JSON API, and compares them here, where the new types are.

use anyhow::{Context, Result};
use bonsaidb_local::AsyncStorage;
use bonsaidb_local::cli::schema;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::internal::release::{Preview, RecordedDatabase};
use clap::{Args, Subcommand};

use crate::data::database_names;
use crate::failure::{REFUSED, USAGE, failure, format_error};
use crate::output::Output;
use crate::target::{Address, Login, Target, get};

/// The arguments of `schema`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct SchemaCommand {
    #[command(subcommand)]
    pub(crate) action: Option<Action>,
    #[command(flatten)]
    pub(crate) show: schema::Command,
}

#[derive(Subcommand, Debug)]
pub(crate) enum Action {
    /// Show what this program would refuse, rewrite and rebuild. It changes nothing
    Check(Check),
}

#[derive(Args, Debug)]
pub(crate) struct Check {
    /// The database; defaults to all
    database: Option<String>,
    /// Print one JSON value per line, even on a terminal
    #[arg(long)]
    json: bool,
    /// Print text, even in a pipe
    #[arg(long, conflicts_with = "json")]
    table: bool,
}

impl Check {
    /// Checks the schemas of `configuration` against the server at `address`, or else against the folder.
    pub async fn run(
        self,
        address: Option<Address>,
        login: &Login,
        configuration: StorageConfiguration,
    ) -> Result<()> {
        if configuration.schemas().next().is_none() {
            let text = "this program has no types to check: run the release that you will deploy";
            return Err(failure(USAGE, text));
        }
        let address = match (address, &configuration.path) {
            (None, Some(folder)) => Address::of_folder(folder).await,
            (address, _) => address,
        };
        let target = if let Some(address) = address {
            Target::connect(address, login).await?
        } else {
            let storage = AsyncStorage::open(configuration.clone().read_only()).await?;
            Target::Local(login.apply(storage).await?)
        };
        let result = self.check(&target, &configuration).await;
        target.close().await?;
        result
    }

    async fn check(self, target: &Target, configuration: &StorageConfiguration) -> Result<()> {
        let names = match self.database {
            Some(name) => vec![name],
            None => database_names(target).await?,
        };
        let (output, mut refused) = (Output::new(self.json), 0_usize);
        for name in &names {
            let request = get(["db", name, "schema"]).with_query("recorded", "true");
            let response = target.request_json(request).await;
            let mut response = response.with_context(|| format!("cannot check `{name}`"))?;
            let recorded = response.get_mut("recorded").map(serde_json::Value::take);
            let recorded = serde_json::from_value::<RecordedDatabase>(recorded.unwrap_or_default())
                .context("the server has another version of BonsaiDb, and other records")?;
            let mut schemas = configuration.schemas();
            let preview = recorded.preview(schemas.find(|one| one.name == recorded.schema));
            refused += usize::from(!preview.opens);
            if output.is_machine_readable && !self.table {
                output.print(&serde_json::to_value(&preview)?);
            } else {
                output.line(&format_preview(&preview));
            }
        }
        if names.is_empty() {
            eprintln!("There is no database yet.");
        }
        output.finish()?;
        let text = match refused {
            0 => return Ok(()),
            1 => "this program would refuse a database".to_owned(),
            count => format!("this program would refuse {count} databases"),
        };
        Err(failure(REFUSED, text))
    }
}

/// Returns the verdict, and a line for each change and for each step that needs attention.
fn format_preview(preview: &Preview) -> String {
    let changes = preview.changes.iter();
    let changes = changes.map(|one| (one.label(), one.message.clone()));
    let mut rows = changes.collect::<Vec<_>>();
    for step in &preview.steps {
        let name = &step.name;
        rows.push(match (step.state, &step.error) {
            ("done", _) => continue,
            ("unknown", _) => ("note", format!("this program lacks the step `{name}`")),
            (_, Some(error)) => ("step", format!("`{name}` will run again. Before, {error}")),
            (_, None) => ("step", format!("`{name}` will run")),
        });
    }
    for part in &preview.elsewhere {
        let text = format!("only other nodes have `{part}`: check one of them too");
        rows.push(("unchecked", text));
    }
    let verdict = match (preview.opens, rows.is_empty()) {
        (false, _) => "refused",
        (true, false) => "opens",
        (true, true) => "opens, and nothing changes",
    };
    let rows = rows.into_iter().map(|(label, text)| {
        // The error of a step may quote a document.
        let text = format_error(&anyhow::Error::msg(text)).replace(char::is_control, " ");
        format!("  {label:<10}  {text}")
    });
    let lines = std::iter::once(format!("{}: {verdict}", preview.database)).chain(rows);
    lines.collect::<Vec<_>>().join("\n")
}

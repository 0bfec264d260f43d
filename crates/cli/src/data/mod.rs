//! The data commands: documents, views, the key-value store and pub/sub. Each sends requests to the JSON API.

mod change;
mod export;
mod hit;
mod import;
mod input;
mod kv;
mod overview;
mod print;
mod progress;
mod query;
mod reindex;
mod selection;

use std::time::Duration;

use anyhow::Result;
use bonsaidb_core::internal::boxed;
use bonsaidb_http::internal::gateway::{Method, Request};
use clap::{ArgMatches, Args, Error, FromArgMatches, Subcommand};

use self::change::Change;
use self::export::Export;
use self::import::Import;
use self::input::{json_or_text, text};
use self::kv::KvCommand;
pub(crate) use self::overview::{database, database_names};
use self::overview::{info, ping, verify};
use self::print::{cannot_watch, lines};
use self::query::{List, Query, Search};
use self::reindex::reindex;
use self::selection::DocumentRef;
use crate::failure::{ApiError, NOT_FOUND, USAGE, failure};
use crate::logins;
use crate::output::Output;
use crate::target::{Target, get};

/// A data command.
#[derive(Clone, Debug)]
pub struct DataCommand {
    pub(crate) settings: Settings,
    action: Action,
}

// The options of all data commands. A doc comment here would replace their help.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Settings {
    /// The database, if there are several
    #[arg(short, long, global = true, value_name = "NAME")]
    pub database: Option<String>,
    /// Print one JSON value per line, even on a terminal
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Subcommand, Clone, Debug)]
enum Action {
    /// Show databases, their collections and views, and document counts
    Info,
    /// Create a database
    CreateDatabase {
        /// Its name
        name: String,
        /// Its schema, such as private.notes
        schema: String,
        /// The number of shards, which cannot change later
        #[arg(long, default_value_t = 1, value_name = "COUNT")]
        shards: u16,
    },
    /// Delete a database with all its data. This cannot be undone
    DeleteDatabase {
        /// Its name
        name: String,
    },
    /// Print documents
    Get {
        /// Their collection
        collection: String,
        /// Their ids, such as 42, or DE,2024 if ids have two fields
        #[arg(required = true)]
        ids: Vec<String>,
    },
    /// List, filter, sort, count and group the documents of a collection
    #[command(visible_alias = "find")]
    List(List),
    /// Search the text of a collection, and print the best matches first
    Search(Search),
    /// Query a view
    Query(Query),
    /// Add a document
    Add {
        /// The collection
        collection: String,
        /// The document in JSON; defaults to standard input
        document: Option<String>,
    },
    /// Store a document under an id
    Put {
        #[command(flatten)]
        id: DocumentRef,
        /// The document in JSON; defaults to standard input
        document: Option<String>,
    },
    /// Change fields of a document, or of all that match a filter
    Patch {
        #[command(flatten)]
        change: Change,
        /// The fields in JSON, with null to remove one, or {"$increment": {"votes": 1}}; defaults to standard input
        fields: Option<String>,
    },
    /// Delete a document, or all that match a filter
    Delete(Change),
    /// Read and write the key-value store
    #[command(subcommand)]
    Kv(KvCommand),
    /// Publish a message
    Publish {
        /// Its topic
        topic: String,
        /// The message in JSON; defaults to standard input
        message: Option<String>,
    },
    /// Print messages as they are published
    Subscribe {
        /// Their topics
        #[arg(required = true)]
        topics: Vec<String>,
    },
    /// Call a custom API of a running server
    Call {
        /// The name of the API
        api: String,
        /// The request in JSON; defaults to standard input
        request: Option<String>,
    },
    /// Import documents from JSON, CSV, SQLite or MongoDB
    Import(Import),
    /// Export collections as JSON lines, CSV or a SQLite file
    Export(Export),
    /// Check the integrity of all data
    Verify,
    /// Reclaim unused disk space
    Compact,
    /// Bring all indexes up to date, such as ahead of a deploy
    Reindex,
    /// Check that the storage responds
    Ping {
        /// Retry for this many seconds
        #[arg(long, default_value_t = 0, value_name = "SECONDS")]
        wait: u64,
    },
    /// Save a login under a name
    Login(logins::LoginCommand),
    /// Start an interactive shell
    Shell,
    /// Print a shell completion script
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

impl Action {
    /// Whether the command accepts `--database`.
    const fn takes_database(&self) -> bool {
        !matches!(
            self,
            Self::CreateDatabase { .. }
                | Self::DeleteDatabase { .. }
                | Self::Ping { .. }
                | Self::Call { .. }
                | Self::Login(_)
        )
    }
}

impl DataCommand {
    /// Selects `database`, unless the command names another one or takes none.
    pub(crate) fn default_to(&mut self, database: &str) {
        if self.settings.database.is_none() && self.action.takes_database() {
            self.settings.database = Some(database.to_owned());
        }
    }

    pub(crate) fn deletes(&self, database: &str) -> bool {
        matches!(&self.action, Action::DeleteDatabase { name } if name == database)
    }

    pub(crate) const fn is_shell(&self) -> bool {
        matches!(self.action, Action::Shell)
    }

    /// Whether it may write to the program's own database.
    pub(crate) const fn needs_database(&self) -> bool {
        let is_chosen = self.settings.database.is_some();
        self.is_shell()
            || !(self.only_reads()
                || is_chosen
                || matches!(
                    self.action,
                    Action::CreateDatabase { .. }
                        | Action::DeleteDatabase { .. }
                        | Action::Compact
                        | Action::Reindex
                ))
    }

    /// Whether the command is read-only, and so works without the schema.
    pub(crate) const fn only_reads(&self) -> bool {
        match &self.action {
            Action::Kv(keys) => keys.only_reads(),
            action => matches!(
                action,
                Action::Info
                    | Action::Get { .. }
                    | Action::List(_)
                    | Action::Search(_)
                    | Action::Query(_)
                    | Action::Export(_)
                    | Action::Verify
                    | Action::Ping { .. }
                    | Action::Shell
            ),
        }
    }

    /// Returns the shell of a `completions` command.
    pub(crate) const fn completions(&self) -> Option<&clap_complete::Shell> {
        match &self.action {
            Action::Completions { shell } => Some(shell),
            _ => None,
        }
    }

    #[boxed]
    pub(crate) async fn execute(self, target: &Target) -> Result<()> {
        let output = Output::new(self.settings.json);
        self.print(target, &output).await?;
        output.finish()
    }

    async fn print(self, target: &Target, output: &Output) -> Result<()> {
        let selected = self.settings.database;
        if selected.is_some() && !self.action.takes_database() {
            return Err(failure(USAGE, "this command takes no `--database`"));
        }
        let send = |request| async move { target.request(request).await.map(drop) };
        let write = |request: Request, body| async move {
            let request = request.with_header("prefer", "return=minimal");
            output.print(&target.request_json(request.with_body(text(body)?)).await?);
            Ok(())
        };
        match self.action {
            Action::Info => return info(target, selected, output).await,
            Action::CreateDatabase {
                name,
                schema,
                shards,
            } => {
                let new = serde_json::json!({ "name": name, "schema": schema, "shards": shards });
                return send(Request::new(Method::Post, ["db"]).with_body(new.to_string())).await;
            }
            Action::DeleteDatabase { name } => return delete_database(target, &name).await,
            Action::Verify => return verify(target, selected, output).await,
            Action::Ping { wait } => return ping(target, Duration::from_secs(wait)).await,
            Action::Call { api, request } => {
                return write(Request::new(Method::Post, ["call", &api]), request).await;
            }
            Action::Login(login) => return login.execute(target).await,
            // The dispatcher handles these.
            Action::Shell | Action::Completions { .. } => return Ok(()),
            _ => {}
        }
        let database = database(target, selected).await?;
        let post = |kind, name: &str| Request::new(Method::Post, ["db", &database, kind, name]);
        match self.action {
            Action::Get { collection, ids } => {
                for id in ids {
                    let request = get(["db", &database, "docs", &collection, &id]);
                    lines(target, request, output).await?;
                }
                Ok(())
            }
            Action::List(list) => list.execute(target, &database, output).await,
            Action::Search(search) => search.execute(target, &database, output).await,
            Action::Query(query) => query.execute(target, &database, output).await,
            Action::Add {
                collection,
                document,
            } => write(post("docs", &collection), document).await,
            Action::Put { id, document } => {
                write(id.request(Method::Put, &database), document).await
            }
            Action::Patch { change, fields } => {
                change.patch(fields, target, &database, output).await
            }
            Action::Delete(change) => change.delete(target, &database, output).await,
            Action::Kv(keys) => keys.execute(target, &database, output).await,
            Action::Publish { topic, message } => {
                send(post("topics", &topic).with_body(json_or_text(&text(message)?))).await
            }
            Action::Subscribe { .. } if target.is_local() => Err(cannot_watch()),
            Action::Subscribe { topics } => {
                let mut request = get(["db", &database, "events"]);
                for topic in &topics {
                    request = request.with_query("topics", topic);
                }
                lines(target, request, output).await
            }
            Action::Import(import) => import.execute(target, &database).await,
            Action::Export(export) => export.execute(target, &database).await,
            Action::Reindex => reindex(target, &database, output).await,
            Action::Compact => send(Request::new(Method::Post, ["db", &database, "compact"])).await,
            _ => Ok(()),
        }
    }
}

impl Subcommand for DataCommand {
    fn augment_subcommands(command: clap::Command) -> clap::Command {
        let all = Action::augment_subcommands(clap::Command::new("documents"));
        let all = all.get_subcommands().cloned();
        command.subcommands(all.map(Settings::augment_args))
    }

    fn augment_subcommands_for_update(command: clap::Command) -> clap::Command {
        Self::augment_subcommands(command)
    }

    fn has_subcommand(name: &str) -> bool {
        // The derive does not know aliases.
        name == "find" || Action::has_subcommand(name)
    }
}

impl FromArgMatches for DataCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let settings = match matches.subcommand() {
            Some((_, arguments)) => Settings::from_arg_matches(arguments)?,
            None => Settings::default(),
        };
        let action = Action::from_arg_matches(matches)?;
        Ok(Self { settings, action })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Deletes a database. If there is none, the error does not advise to create it.
async fn delete_database(target: &Target, name: &str) -> Result<()> {
    let request = Request::new(Method::Delete, ["db", name]).with_query("confirm", name);
    let Err(error) = target.request(request).await else {
        return Ok(());
    };
    let refused = error.downcast_ref::<ApiError>();
    if refused.is_some_and(|ApiError(problem)| problem.kind == "urn:bonsaidb:database-not-found") {
        return Err(failure(NOT_FOUND, format!("there is no database `{name}`")));
    }
    Err(error)
}

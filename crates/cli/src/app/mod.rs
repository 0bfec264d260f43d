//! Applications: the command line, the server and the console, with the program's own routes, pages and tasks.

mod checks;
mod static_files;
mod tasks;

use std::ffi::OsString;
use std::marker::PhantomData;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Result;
use axum::Router;
use bonsaidb_core::api::Api;
use bonsaidb_core::async_trait::async_trait;
#[doc(hidden)]
pub use bonsaidb_core::internal::embed_folder;
use bonsaidb_core::schema::Schema;
pub use bonsaidb_http::Problem;
pub use bonsaidb_http::{Accounts, LogIn, SignUp, Unrestricted, User, Visitor};
#[cfg(feature = "oidc")]
pub use bonsaidb_http::{Claims, Provider};
use bonsaidb_http::{EndUsersExt, Http, HttpExt};
use bonsaidb_local::{AsyncDatabase, StorageNonBlocking};
use bonsaidb_server::api::Handler;
use bonsaidb_server::{Server, ServerConfiguration};
use futures_util::future::BoxFuture;

pub use self::static_files::StaticFiles;
use self::tasks::Task;
#[doc(inline)]
pub use crate::embed;
use crate::program::Program;
use crate::serve::Additions;

/// A program with one database of the schema `S`. It has all commands of [`main`](crate::main), and `serve` also runs
/// what is added here.
///
/// ```no_run
/// # mod bonsaidb { pub use bonsaidb_cli::app; }
/// use axum::Router;
/// use axum::routing::get;
/// use bonsaidb::app::{App, StaticFiles, User};
/// # type Notes = ();
///
/// async fn greet(user: User) -> String {
///     format!("Hello, {}", user.name)
/// }
///
/// fn main() -> std::process::ExitCode {
///     App::<Notes>::new("notes")
///         .routes(Router::new().route("/hello", get(greet)))
///         .static_files(StaticFiles::folder("public"))
///         .run()
/// }
/// ```
///
/// Clients may log in, and use the collections that have access rules as those allow. Anything else needs a permission.
#[must_use = "call `run`"]
pub struct App<S> {
    program: Program,
    parts: Parts,
    schema: PhantomData<fn() -> S>,
}

impl<S: Schema> App<S> {
    /// Returns a program whose database is called `name`. Its folder is `NAME.bonsaidb`, unless the command names another.
    pub fn new(name: &str) -> Self {
        let app = Self {
            program: Program::with_schema::<S>(name),
            parts: Parts {
                database: name.to_owned(),
                // An invalid schema fails when the storage opens.
                warnings: S::schematic()
                    .as_ref()
                    .map(checks::schema_warnings)
                    .unwrap_or_default(),
                ..Parts::default()
            },
            schema: PhantomData,
        };
        // Also without sign-up: an earlier version of the program may have had it.
        app.configure(|configuration| Ok(configuration.with_end_users()))
    }

    /// Lets visitors create accounts, by `POST /api/sign-up`.
    ///
    /// `serve` needs it as long as end users exist. [`SignUp::users_max`] closes sign-up.
    pub fn sign_up(mut self, settings: SignUp) -> Self {
        self.parts.sign_up = Some(settings);
        self
    }

    /// Returns the accounts of end users, for a [task](Self::task) that sends mail. They work once `serve` has started.
    pub fn accounts(&self) -> Accounts {
        self.parts.accounts.clone()
    }

    /// Adds routes, which may use the extractors [`User`], [`Visitor`], [`Unrestricted`] and [`Accounts`], and fail with a [`Problem`].
    ///
    /// They get every request but those for `/api` and `/admin` with all paths below them, `/metrics`, `/livez`,
    /// `/readyz`, and WebSockets at `/`. `serve` refuses routes at the reserved paths. Several routers are [merged](Router::merge).
    pub fn routes(mut self, router: Router) -> Self {
        self.parts.router = Some(self.parts.router.unwrap_or_default().merge(router));
        self
    }

    /// Adds files that anyone may `GET`. They take precedence over routes, and over files that are added later.
    pub fn static_files(mut self, files: StaticFiles) -> Self {
        self.parts.files.push(files);
        self
    }

    /// Adds a background task of `serve`, which gets the database without access rules, but with validators. The log calls it `name`.
    ///
    /// In a cluster it runs on the leader. It starts when a node becomes the leader, and its future is dropped when the
    /// node stops leading or shuts down. Its handle is fenced: once a later leader has started the task, the old handle's writes of
    /// documents and keys fail. So do not share it with routes. Effects outside of the database may still be repeated.
    ///
    /// After an error or a panic it restarts, with a backoff from a second to a minute. After `Ok`, it runs again only
    /// at the next start or change of leaders.
    pub fn task<F>(
        mut self,
        name: &str,
        task: impl Fn(AsyncDatabase) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        self.parts.tasks.push(Task {
            name: name.to_owned(),
            start: Arc::new(move |database| Box::pin(task(database))),
        });
        self
    }

    /// Adds a step that `serve` runs on every node before it accepts clients, such as
    /// [`enable_mail`](HttpExt::enable_mail). Its error ends the command.
    pub fn on_start<F>(mut self, step: impl Fn(Server) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<()>> + Send + 'static,
    {
        self.parts
            .steps
            .push(Box::new(move |server| Box::pin(step(server))));
        self
    }

    /// Registers `H` as the handler of the custom API `A`.
    pub fn api<H: Handler<A> + 'static, A: Api>(self) -> Self {
        self.configure(|configuration| Ok(configuration.with_api::<H, A>()?))
    }

    /// Changes the configuration, which has the folder, the schema and the default permissions. Several changes apply in order.
    ///
    /// `change` is called when a command needs it. It must keep the path: the command line chooses the folder.
    pub fn configure(
        mut self,
        change: impl Fn(ServerConfiguration) -> Result<ServerConfiguration> + Send + Sync + 'static,
    ) -> Self {
        self.program.configure.push(Box::new(change));
        self
    }

    /// Runs the command in the arguments of the process, on a Tokio runtime of its own.
    #[must_use]
    pub fn run(self) -> ExitCode {
        self.run_from(std::env::args_os())
    }

    /// Runs the command in `arguments`, of which the first is the name of the program. Invalid ones end the process.
    #[must_use]
    pub fn run_from(mut self, arguments: impl IntoIterator<Item: Into<OsString>>) -> ExitCode {
        self.program.additions = Some(Arc::new(self.parts));
        self.program
            .run(arguments.into_iter().map(Into::into).collect())
    }
}

/// The additions of an [`App`] to `serve`.
#[derive(Default)]
struct Parts {
    database: String,
    warnings: Vec<String>,
    sign_up: Option<SignUp>,
    accounts: Accounts,
    steps: Vec<Step>,
    router: Option<Router>,
    files: Vec<StaticFiles>,
    tasks: Vec<Task>,
}

type Step = Box<dyn Fn(Server) -> BoxFuture<'static, Result<()>> + Send + Sync>;

#[async_trait]
impl Additions for Parts {
    async fn prepare(&self, server: &Server) -> Result<(), bonsaidb_server::Error> {
        self.router.iter().try_for_each(checks::check_routes)?;
        for warning in &self.warnings {
            eprintln!("warning: {warning}");
        }
        if let Some(settings) = &self.sign_up {
            let enable = || async {
                Ok(server
                    .enable_sign_up(&self.database, settings.clone())
                    .await?)
            };
            server.state().retry_until_available(enable).await?;
            self.accounts.bind(&server.accounts()?);
        }
        for step in &self.steps {
            let failed =
                |error| bonsaidb_core::Error::UserCode(format!("`on_start` has failed: {error:#}"));
            step(server.clone()).await.map_err(failed)?;
        }
        let check = || async { Ok(server.http().check_sign_up().await?) };
        server.state().retry_until_available(check).await
    }

    fn extend(&self, server: &Server, http: Http) -> Result<Http, bonsaidb_server::Error> {
        let mut router = self.router.clone();
        for files in self.files.iter().rev() {
            files.check(server.path())?;
            router = Some(files.before(router.unwrap_or_default()));
        }
        Ok(match router {
            Some(router) => http.with_routes(&self.database, router),
            None => http,
        })
    }

    fn has_pages(&self) -> bool {
        self.router.is_some() || !self.files.is_empty()
    }

    fn tasks(&self, server: &Server) -> bonsaidb_server::internal::Task {
        let (server, database, all) = (server.clone(), self.database.clone(), self.tasks.clone());
        Box::pin(async move {
            tasks::run(&all, &server, &database).await;
            Ok(())
        })
    }
}

//! The PostgreSQL engine: a server of its own with synchronous commits, sixteen connections by a Unix socket, prepared statements,
//! and serializable transactions that are repeated after a conflict.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::fmt::Write;
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use deadpool_postgres::tokio_postgres::error::SqlState;
use deadpool_postgres::tokio_postgres::types::{ToSql, Type};
use deadpool_postgres::tokio_postgres::{self, Client, Config, NoTls, Statement};
use tokio::runtime::{Builder, Runtime};

use crate::consistency::WarehouseTotals;
use crate::engine::Engine;
use crate::inputs::Input;
use crate::measure::parent_and_ticks;
use crate::random::Random;
use crate::schema::now;
use crate::sql::{Row, Statements, Value, tables, totals, transactions};
use crate::{Result, population};

const CONNECTIONS: usize = 16;
/// PostgreSQL refuses to run as root, so root starts it as `nobody`.
const USER: u32 = 65_534;
const START_TIMEOUT: Duration = Duration::from_secs(30);
const SETTINGS: [&str; 6] = [
    "listen_addresses=",
    "synchronous_commit=on",
    "shared_buffers=128MB",
    // With fewer, reads lock whole tables, and conflict more often.
    "max_pred_locks_per_transaction=1024",
    // Two orders may lock their stock in opposite orders. By default, that stalls both for a second.
    "deadlock_timeout=20ms",
    // Otherwise each conflict is logged, and the end of each connection.
    "log_min_messages=panic",
];
const BEGIN: &str = "BEGIN ISOLATION LEVEL SERIALIZABLE";
const BEGIN_READ_ONLY: &str = "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY";

struct Postgres {
    sessions: Vec<Mutex<Session>>,
    server: Child,
    folder: PathBuf,
}

/// A blocking connection. Its runtime runs on the calling thread.
struct Session {
    statements: RefCell<HashMap<String, Statement>>,
    client: Client,
    runtime: Runtime,
}

pub fn open(folder: &Path) -> Result<Box<dyn Engine>> {
    fs::set_permissions(folder, Permissions::from_mode(0o700))?;
    if is_root() {
        run(Command::new("chown")
            .args(["-R", &format!("{USER}:{USER}")])
            .arg(folder))?;
    }
    let is_new = !folder.join("PG_VERSION").exists();
    if is_new {
        // The locale `C` sorts names as the other engines do.
        let options = [
            "--username=postgres",
            "--auth=trust",
            "--locale=C",
            "--encoding=UTF8",
        ];
        run(program("initdb", folder).args(options))?;
    }
    let mut server = program("postgres", folder)
        .args(SETTINGS.map(|setting| format!("--{setting}")))
        .arg("-k")
        .arg(folder)
        .spawn()?;
    let start = Instant::now();
    let first = loop {
        std::thread::sleep(Duration::from_millis(200));
        if let Some(status) = server.try_wait()? {
            return Err(format!("postgres has ended: {status}").into());
        }
        match Session::connect(folder) {
            Err(_) if start.elapsed() < START_TIMEOUT => {}
            session => break session?,
        }
    };
    if is_new {
        let schema = tables::SCHEMA.replace(" WITHOUT ROWID", "");
        first.batch(&schema.replace("INTEGER", "BIGINT"))?;
        first.batch("ALTER TABLE tags ALTER id ADD GENERATED ALWAYS AS IDENTITY")?;
    }
    let mut sessions = vec![Mutex::new(first)];
    while sessions.len() < CONNECTIONS {
        sessions.push(Mutex::new(Session::connect(folder)?));
    }
    let folder = folder.to_owned();
    Ok(Box::new(Postgres {
        sessions,
        server,
        folder,
    }))
}

impl Postgres {
    fn session(&self, terminal: usize) -> MutexGuard<'_, Session> {
        let session = &self.sessions[terminal % CONNECTIONS];
        session.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Engine for Postgres {
    fn load(&self) -> Result {
        // The text format of `COPY`. No generated text needs an escape.
        let mut texts = BTreeMap::<&str, String>::new();
        population::generate(|record| {
            let (table, values) = tables::columns(record);
            let rows = texts.entry(table).or_default();
            for value in values {
                match value {
                    Value::Integer(Some(number)) => write!(rows, "{number}")?,
                    Value::Integer(None) => rows.push_str("\\N"),
                    Value::Text(text) => rows.push_str(text),
                }
                rows.push('\t');
            }
            rows.pop();
            rows.push('\n');
            Ok(())
        })?;
        let (db, file) = (self.session(0), self.folder.join("rows.txt"));
        for (table, rows) in texts {
            fs::write(&file, rows)?;
            fs::set_permissions(&file, Permissions::from_mode(0o644))?;
            db.batch(&format!("COPY {table} FROM 'rows.txt'"))?;
        }
        fs::remove_file(file)?;
        db.batch("VACUUM ANALYZE")
    }

    fn execute(&self, terminal: usize, input: &Input, attempts: &mut u32) -> Result<i64> {
        let db = &*self.session(terminal);
        let body = || transactions::execute(input, db);
        loop {
            *attempts += 1;
            let result = match input {
                Input::StockLevel { .. } => body(), // Outside a transaction, as in BonsaiDb.
                Input::OrderStatus(_) => db.atomically(BEGIN_READ_ONLY, body),
                _ => db.atomically(BEGIN, body),
            };
            if !is_conflict(&result) {
                return result;
            }
            // Exponential back-off with full jitter. Without it, retries mostly defeat each other.
            let mut random = Random(u64::from(*attempts) << 32 | terminal as u64);
            random.0 ^= now().unsigned_abs() << 8;
            let micros = random.between(0, 2_000 << (*attempts).min(7));
            std::thread::sleep(Duration::from_micros(micros.into()));
        }
    }

    fn look_up(&self, names: &[String]) -> Result<usize> {
        let db = &*self.session(0);
        db.atomically(BEGIN, || transactions::look_up(names, db))
    }

    fn totals(&self, warehouse: u32) -> Result<WarehouseTotals> {
        totals::of_warehouse(warehouse, &*self.session(0))
    }

    fn server_ticks(&self) -> Result<u32> {
        let (server, mut sum) = (self.server.id(), 0);
        for entry in fs::read_dir("/proc")? {
            let entry = entry?;
            if let Ok(process) = entry.file_name().to_string_lossy().parse::<u32>()
                && let Ok(stat) = fs::read_to_string(entry.path().join("stat"))
                && let Some((parent, ticks)) = parent_and_ticks(&stat)
                && (process == server || parent == server)
            {
                sum += ticks;
            }
        }
        Ok(sum)
    }

    fn close(mut self: Box<Self>) -> Result {
        self.sessions.clear();
        run(program("pg_ctl", &self.folder).args(["--mode=fast", "stop"]))?;
        self.server.wait()?;
        Ok(())
    }
}

fn is_conflict(result: &Result<i64>) -> bool {
    let Err(error) = result else { return false };
    let error = error.downcast_ref::<tokio_postgres::Error>();
    error
        .and_then(tokio_postgres::Error::code)
        .is_some_and(|code| {
            *code == SqlState::T_R_SERIALIZATION_FAILURE || *code == SqlState::T_R_DEADLOCK_DETECTED
        })
}

impl Session {
    fn connect(folder: &Path) -> Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let mut config = Config::new();
        config.host_path(folder).user("postgres").dbname("postgres");
        let (client, connection) = runtime.block_on(config.connect(NoTls))?;
        runtime.spawn(connection);
        Ok(Self {
            statements: RefCell::default(),
            client,
            runtime,
        })
    }

    fn batch(&self, sql: &str) -> Result {
        Ok(self.runtime.block_on(self.client.batch_execute(sql))?)
    }

    fn prepared(&self, sql: &str, parameters: &[Value<'_>]) -> Result<Statement> {
        let mut statements = self.statements.borrow_mut();
        if let Some(statement) = statements.get(sql) {
            return Ok(statement.clone());
        }
        let types = parameters.iter().map(|value| match value {
            Value::Integer(_) => Type::INT8,
            Value::Text(_) => Type::TEXT,
        });
        let (text, types) = (sql.replace('?', "$"), types.collect::<Vec<_>>());
        let statement = self
            .runtime
            .block_on(self.client.prepare_typed(&text, &types))?;
        statements.insert(sql.to_owned(), statement.clone());
        Ok(statement)
    }
}

impl Statements for Session {
    fn each(
        &self,
        sql: &str,
        parameters: &[Value<'_>],
        mut visit: impl FnMut(&dyn Row) -> Result,
    ) -> Result {
        let statement = self.prepared(sql, parameters)?;
        let parameters = parameters.iter().map(parameter).collect::<Vec<_>>();
        let rows = self
            .runtime
            .block_on(self.client.query(&statement, &parameters))?;
        for row in &rows {
            visit(row)?;
        }
        Ok(())
    }
}

fn parameter<'a>(value: &'a Value<'_>) -> &'a (dyn ToSql + Sync) {
    match value {
        Value::Integer(number) => number,
        Value::Text(text) => text,
    }
}

impl Row for tokio_postgres::Row {
    fn integer(&self, column: usize) -> Result<i64> {
        Ok(self.try_get(column)?)
    }

    fn text(&self, column: usize) -> Result<&str> {
        Ok(self.try_get(column)?)
    }
}

fn is_root() -> bool {
    fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
}

/// Returns the command for a program of PostgreSQL, from Debian's package or else from `PATH`. It ends with this process.
fn program(name: &str, folder: &Path) -> Command {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten();
    let paths = versions
        .flatten()
        .map(|version| version.path().join("bin").join(name));
    let path = paths.filter(|path| path.exists()).max();
    let mut command = Command::new("setpriv");
    if is_root() {
        command.args([format!("--reuid={USER}"), format!("--regid={USER}")]);
        command.arg("--clear-groups");
    }
    command.arg("--pdeathsig=INT");
    command.arg(path.unwrap_or_else(|| name.into()));
    command.arg("-D").arg(folder);
    command.current_dir(folder).stdout(Stdio::null());
    command
}

fn run(command: &mut Command) -> Result {
    let status = command.status()?;
    if status.success() {
        Ok(())
    } else {
        Err(format!("{command:?} has failed: {status}").into())
    }
}

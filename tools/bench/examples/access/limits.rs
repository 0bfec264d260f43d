//! The limits of end users at their defaults: what they cost, and what they leave to others. It needs Valgrind.

use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bonsaidb::core::access::{Audience, statements};
use bonsaidb::core::admin::AuthenticationToken;
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::core::permissions::bonsai::parse_action_name;
use bonsaidb::core::permissions::{Permissions, Statement};
use bonsaidb::files::Attachments;
use bonsaidb::http::{EndUsersExt, HttpExt, SignUp};
use bonsaidb::prelude::*;
use bonsaidb::server::{Server, ServerConfiguration};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::client::Client;
use crate::{Bench, Request, Result, print_row};

const RECIPES: &str = "db/site/docs/recipes";
const LIST: &str = "db/site/docs/recipes?desc&limit=100";
const WRITES: u32 = 500;

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "profiles")]
#[access(scope = id, read = owner)]
struct Profile {}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "recipes")]
#[access(read = users, write = users)]
struct Recipe {
    text: String,
}

#[derive(Schema)]
#[schema(name = "site", collections = [Profile, Recipe], include = [Attachments<Recipe>])]
struct Site;

/// Prints the port and two tokens, and serves. The first is of a staff account, which has the same rules but no limits.
#[tokio::main]
pub async fn serve(folder: &str) -> Result<()> {
    let connect = Statement::for_any()
        .allowing(&parse_action_name("Server.Connect")?)
        .allowing(&parse_action_name("Server.Authenticate")?);
    let users = statements(&Site::schematic()?, "site", Audience::Users);
    let configuration = ServerConfiguration::new(folder)
        .default_permissions(Permissions::from(connect))
        .authenticated_permissions(Permissions::from(users));
    let server = Server::open(configuration.with_schema::<Site>()?.with_end_users()).await?;
    server.create_database::<Site>("site", false).await?;
    server
        .enable_sign_up("site", SignUp::with_profile::<Profile>())
        .await?;
    let (admin, mut tokens) = (server.admin().await, Vec::new());
    for user in [
        server.create_user("ada").await?,
        server
            .create_end_user("eve", "correct horse", &Profile {})
            .await?,
    ] {
        let token =
            AuthenticationToken::create_async(IdentityReference::user(user)?, &admin).await?;
        tokens.push(
            AuthenticationToken::to_text(token.header.id, &token.contents.token)
                .as_str()
                .to_owned(),
        );
    }
    let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
    println!("{}", serde_json::to_string(&(port, tokens))?);
    Ok(server
        .listen_for_tcp_on(("127.0.0.1", port), server.http())
        .await?)
}

struct Running {
    bench: Bench,
    port: u16,
    tokens: [String; 2],
    folder: tempfile::TempDir,
}

impl Running {
    fn start(wrapper: &[&str]) -> Result<Self> {
        let (folder, mut line) = (tempfile::tempdir()?, String::new());
        let server = Command::new("env")
            .args(wrapper)
            .arg(std::env::current_exe()?)
            .args(["serve-limits", "data"])
            .current_dir(&folder)
            .stdout(Stdio::piped())
            .spawn()?;
        let mut bench = Bench {
            rounds: 9,
            duration: Duration::from_secs(1),
            server,
        };
        BufReader::new(bench.server.stdout.take().ok_or("no output")?).read_line(&mut line)?;
        let (port, tokens) = serde_json::from_str(&line)?;
        bench.wait_for(port)?;
        Ok(Self {
            bench,
            port,
            tokens,
            folder,
        })
    }

    fn connect(&self, user: usize, headers: &str) -> Result<Client> {
        Client::connect(
            self.port,
            &format!("Authorization: Bearer {}\r\n{headers}", self.tokens[user]),
        )
    }

    /// Runs `measure` while the end user writes, uploads and has live lists. That user repeats each refused request at once.
    fn beside_greedy_user<T>(&self, measure: impl FnOnce() -> Result<T>) -> Result<T> {
        let (is_done, photo) = (AtomicBool::new(false), "a".repeat(1 << 20));
        let repeat = |method, target: &str, body: &str| -> Result<()> {
            while !is_done.load(Relaxed) {
                let _ = self.connect(1, "")?.send(method, target, body);
            }
            Ok(())
        };
        let lists = (0..60).map(|skip| {
            Client::listen(
                self.port,
                &self.tokens[1],
                &format!("{RECIPES}?desc&limit={}", 100 - skip),
            )
        });
        let lists = lists.collect::<Result<Vec<_>>>()?;
        let measured = std::thread::scope(|scope| {
            scope.spawn(|| repeat("POST", RECIPES, &recipe().to_string()));
            scope.spawn(|| repeat("PUT", &format!("{RECIPES}/1/files/photo"), &photo));
            let measured = measure();
            is_done.store(true, Relaxed);
            measured
        });
        lists
            .into_iter()
            .try_for_each(|list| list.end().map(drop))?;
        std::thread::sleep(Duration::from_millis(500));
        measured
    }
}

fn recipe() -> Value {
    json!({"text": "Stir the leeks. ".repeat(70)})
}

fn create(client: &mut Client, _: &str, _: u64) -> Result<()> {
    client
        .send("POST", RECIPES, &recipe().to_string())
        .map(drop)
}

fn get(client: &mut Client, _: &str, number: u64) -> Result<()> {
    client
        .send("GET", &format!("{RECIPES}/{}", 1 + number % 100), "")
        .map(drop)
}

/// Returns the server's instructions for one write of a user.
fn instructions(user: usize) -> Result<u64> {
    let site = Running::start(&[
        "valgrind",
        "-q",
        "--tool=callgrind",
        "--instr-atstart=no",
        "--callgrind-out-file=counts",
    ])?;
    let mut client = site.connect(user, "")?;
    for command in ["--instr=on", "--dump"] {
        (0..WRITES).try_for_each(|_| create(&mut client, "", 0))?;
        Command::new("callgrind_control")
            .args([command, &site.bench.server.id().to_string()])
            .output()?;
    }
    let counts = std::fs::read_to_string(site.folder.path().join("counts.1"))?;
    let total = counts
        .lines()
        .find_map(|line| line.strip_prefix("totals: "));
    Ok(total.ok_or("no total")?.parse::<u64>()? / u64::from(WRITES))
}

pub fn run() -> Result<()> {
    let site = Running::start(&[])?;
    let mut writer = site.connect(0, "")?;
    (0..100).try_for_each(|_| create(&mut writer, "", 0))?;
    let mut list = site.connect(0, "Accept: text/event-stream\r\nBonsaidb-Patches: 1\r\n")?;
    list.send("GET", LIST, "")?;
    println!("bytes of a live list of 100: {}", list.event_bytes()?);
    create(&mut writer, "", 0)?;
    println!("bytes for one new recipe: {}", list.event_bytes()?);
    drop(list);

    for (name, request) in [("read", get as Request), ("create", create)] {
        let clients = (0..4).map(|_| site.connect(0, ""));
        let mut others = ("site", clients.collect::<Result<_>>()?);
        let title = format!("{name}, 4 at a time | alone; beside a greedy user");
        print_row(&title, site.bench.rounds, |side| {
            let mut measure = || {
                site.bench
                    .measure(&mut others, site.bench.duration, request)
            };
            if side == 0 {
                measure()
            } else {
                site.beside_greedy_user(measure)
            }
        })?;
    }
    println!(
        "instructions of a write without limits: {}",
        instructions(0)?
    );
    println!("with limits: {}", instructions(1)?);
    Ok(())
}

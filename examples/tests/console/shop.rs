//! An application with many kinds of fields, and a console that is logged in to it.

use std::collections::BTreeMap;
use std::time::SystemTime;

use bonsaidb::app::{App, SignUp};
use bonsaidb::core::Error;
use bonsaidb::core::access::Write;
use bonsaidb::core::key::time::TimestampAsNanoseconds;
use bonsaidb::core::schema::{Collection, Ref, Schema};
use bonsaidb::files::{Attachments, FilesSchema};
use bonsaidb_testkit::process;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;

#[derive(Debug, Schema)]
#[schema(
    name = "shop",
    collections = [Customer, Order],
    include = [Attachments<Order>, FilesSchema]
)]
struct Shop;

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "customers")]
#[access(scope = id, read = owner)]
struct Customer {
    name: String,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema, Collection)]
#[collection(name = "orders", validate = Self::validate)]
#[access(scope = customer, read = owner)]
struct Order {
    #[references(on_delete = restrict)]
    customer: Ref<Customer>,
    /// As on the invoice.
    title: String,
    status: Status,
    serial: u64,
    placed: TimestampAsNanoseconds,
    seen: SystemTime,
    #[schemars(extend("format" = "date-time"))]
    due: Option<String>,
    payment: Payment,
    delivery: Option<Delivery>,
    lines: Vec<Line>,
    #[serde(default)]
    extras: BTreeMap<String, f64>,
    #[serde(default)]
    #[schemars(skip)]
    remark: String,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
enum Status {
    Open,
    /// A documented variant has a schema of its own.
    Paid,
    Sent,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind")]
enum Payment {
    Cash,
    Card { number: u64 },
    Barter(Line),
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
enum Delivery {
    Pickup,
    Post { express: bool },
    Drone(f32, f32),
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct Line {
    quantity: u8,
    parts: Vec<Self>,
}

impl Order {
    fn validate(&mut self, _: Option<&Self>, _: &mut Write<'_>) -> Result<(), Error> {
        if self.title.is_empty() {
            return Err(Error::refused("title", "must not be empty"));
        }
        Ok(())
    }
}

pub const ORDERS: &str = "/db/shop/docs/orders";

/// The list of the orders "Saw" and "Wire" of the end user `ben`, and "Pot" of `eve`, whose name is markup.
pub struct Console {
    browser: Browser,
    tab: Tab,
    _server: Server,
    _folder: TempDir,
}

impl Console {
    /// Runs the calling test again in a child process, where this function serves.
    pub async fn open() -> anyhow::Result<Self> {
        if process::is_child() {
            let run = || {
                let app = App::<Shop>::new("shop").sign_up(SignUp::with_profile::<Customer>());
                app.run_from(["shop".to_owned()].into_iter().chain(serve()))
            };
            anyhow::bail!("the server has ended: {:?}", std::thread::spawn(run).join());
        }
        let folder = tempfile::tempdir()?;
        let (server, link) = Server::start(
            process::this_test().stdout(Stdio::null()),
            "shop",
            folder.path(),
        )?;
        let mut browser = Browser(Chromium::start().await?);
        let tab = browser.0.open(&link).await?;
        let mut console = Self {
            browser,
            tab,
            _server: server,
            _folder: folder,
        };
        console.enter("[name=username]", "ada").await?;
        console.enter("[name=password]", "correct horse").await?;
        console.enter("[name=repeated]", "correct horse").await?;
        console.click(&["Begin"]).await?;
        console.see("Nothing in customers").await?;
        for (user, name, titles) in [
            ("ben", "Ben Okri", &["Saw", "Wire"][..]),
            ("eve", SCRIPT, &["Pot"]),
        ] {
            let user = json!({
                "username": user,
                "password": "a juniper in a pot",
                "profile": { "name": name }
            });
            let user = console.request("POST", "/sign-up", Some(user)).await?;
            for title in titles {
                // JavaScript or an input would change most of these values.
                let order = json!({
                    "customer": user["id"], "title": title, "status": "Open", "serial": u64::MAX,
                    "placed": -133_470_707_445_950_703_i64,
                    "due": "2031-03-01T12:00:07.123456789+05:30",
                    "seen": { "secs_since_epoch": 1_900_000_000, "nanos_since_epoch": 123_456_789 },
                    "payment": { "kind": "Card", "number": 9_007_199_254_740_993_u64 },
                    "lines": [{ "quantity": 1, "parts": [] }, { "quantity": 2, "parts": [] }],
                    "extras": { "__proto__": 0.1, SCRIPT: { "$number": "inf" } },
                    "remark": "=1\r\n\"two\"\r",
                });
                console.request("POST", ORDERS, Some(order)).await?;
            }
        }
        console.go("#/data/shop/orders").await?;
        console.expect(TEXTS, "Saw, Wire, Pot").await?;
        Ok(console)
    }

    pub async fn request(
        &mut self,
        method: &str,
        path: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Value> {
        let options = json!({ "body": body.map(|body| body.to_string()) });
        let send =
            format!("import('./api.js').then(api => api.send({method:?}, {path:?}, {options}))");
        let response = self.run(&send).await?;
        Ok(serde_json::from_str(
            response["text"].as_str().context("no text")?,
        )?)
    }

    pub async fn order(&mut self, id: u64) -> anyhow::Result<Value> {
        self.request("GET", &format!("{ORDERS}/{id}"), None).await
    }

    /// Sets a property of a control whose picker is outside of the page. `assignment` is like `value = 'Paid'`.
    pub async fn set(&mut self, control: &str, assignment: &str) -> anyhow::Result<()> {
        let set = format!(
            "(one => {{ one.{assignment}; for (const name of ['input', 'change']) \
             one.dispatchEvent(new Event(name)); return 'set'; \
             }})(document.querySelector({control:?}))"
        );
        self.expect(&set, "set").await
    }

    /// Chooses a file. `file` has the arguments of JavaScript's `File`.
    pub async fn choose_file(&mut self, file: &str) -> anyhow::Result<()> {
        let files = format!(
            "files = (all => (all.items.add(new File({file})), all.files))(new DataTransfer())"
        );
        self.set("[type=file]", &files).await
    }

    /// Chooses the first suggestion with the keyboard, once it is `label`.
    pub async fn pick(&mut self, label: &str) -> anyhow::Result<()> {
        self.expect(
            "document.querySelector('[role=option] span').textContent",
            label,
        )
        .await?;
        self.browser.0.press(&self.tab, "ArrowDown", 40, "").await?;
        self.browser.0.press(&self.tab, "Enter", 13, "\r").await
    }

    /// Waits until the elements of a selector have these texts.
    pub async fn expect_texts(&mut self, selector: &str, texts: &str) -> anyhow::Result<()> {
        let all = format!(
            "[...document.querySelectorAll({selector:?})].map(one => one.textContent).join(', ')"
        );
        self.expect(&all, texts).await
    }

    pub async fn click(&mut self, texts: &[&str]) -> anyhow::Result<()> {
        for text in texts {
            self.browser.click(&self.tab, text).await?;
        }
        Ok(())
    }

    pub async fn enter(&mut self, field: &str, text: &str) -> anyhow::Result<()> {
        self.browser.enter(&self.tab, field, text).await
    }

    pub async fn see(&mut self, text: &str) -> anyhow::Result<()> {
        self.browser.see(&self.tab, text).await
    }

    pub async fn expect(
        &mut self,
        expression: &str,
        value: impl Into<Value>,
    ) -> anyhow::Result<()> {
        self.browser.0.expect(&self.tab, expression, value).await
    }

    pub async fn go(&mut self, address: &str) -> anyhow::Result<()> {
        self.browser.go(&self.tab, address).await
    }

    pub async fn run(&mut self, script: &str) -> anyhow::Result<Value> {
        self.browser.0.evaluate(&self.tab, script).await
    }

    pub async fn audit(&mut self) -> anyhow::Result<()> {
        self.browser.audit(&self.tab).await
    }
}

//! A driver for headless Chromium, over the `DevTools` protocol.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

/// The timeout of any browser operation.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the folder with the compiled pages, which `.ci/ignored` has made.
#[must_use]
pub fn pages() -> PathBuf {
    let pages = std::env::var_os("BONSAIDB_PAGES");
    PathBuf::from(pages.expect("BONSAIDB_PAGES is not set: run this test by `.ci/ignored --slow`"))
}

/// A browser. It ends when it is dropped.
pub struct Chromium {
    _process: Process,
    _folder: TempDir,
    socket: WebSocketStream<TcpStream>,
    last_id: u64,
}

/// A process that is ended when this is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// An open page.
#[derive(Clone, Debug)]
pub struct Tab {
    session: String,
}

impl Chromium {
    /// Starts the `chromium` on the path.
    ///
    /// # Errors
    ///
    /// If Chromium is missing or does not respond.
    pub async fn start() -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let mut command = Command::new("chromium");
        // Chromium runs as root only without its sandbox.
        if std::fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0) {
            command.arg("--no-sandbox");
        }
        let process = command
            .args([
                "--headless",
                "--disable-gpu",
                "--disable-quic",
                "--no-first-run",
                "--disable-sync",
            ])
            .args([
                "--disable-background-networking",
                "--disable-component-update",
            ])
            .args(["--ignore-certificate-errors", "--remote-debugging-port=0"])
            .arg("--window-size=1400,900")
            .arg(format!("--user-data-dir={}", folder.path().display()))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .context("`chromium` does not start")?;
        let process = Process(process);
        let file = folder.path().join("DevToolsActivePort");
        let started = Instant::now();
        let (port, path) = loop {
            let contents = std::fs::read_to_string(&file).unwrap_or_default();
            if let Some((port, path)) = contents.split_once('\n') {
                break (port.parse::<u16>()?, path.trim().to_owned());
            }
            ensure!(
                started.elapsed() < TIMEOUT,
                "`chromium` does not say where it listens"
            );
            sleep(Duration::from_millis(20)).await;
        };
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        let (socket, _) = client_async(format!("ws://127.0.0.1:{port}{path}"), stream).await?;
        Ok(Self {
            _process: process,
            _folder: folder,
            socket,
            last_id: 0,
        })
    }

    /// Opens a page in a tab of its own.
    ///
    /// # Errors
    ///
    /// If the browser rejects the command.
    pub async fn open(&mut self, url: &str) -> anyhow::Result<Tab> {
        let opened = self
            .call(None, "Target.createTarget", json!({ "url": url }))
            .await?;
        let target = &opened["targetId"];
        let attach = json!({ "targetId": target, "flatten": true });
        let attached = self.call(None, "Target.attachToTarget", attach).await?;
        let session = attached["sessionId"].as_str().context("no session")?;
        let tab = Tab {
            session: session.to_owned(),
        };
        // Deliver key events even while another tab is in front.
        let focus = json!({ "enabled": true });
        self.call(Some(&tab), "Emulation.setFocusEmulationEnabled", focus)
            .await?;
        Ok(tab)
    }

    /// Returns what an expression of JavaScript evaluates to on a page.
    ///
    /// # Errors
    ///
    /// If it throws.
    pub async fn evaluate(&mut self, tab: &Tab, expression: &str) -> anyhow::Result<Value> {
        let evaluate =
            json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let evaluated = self.call(Some(tab), "Runtime.evaluate", evaluate).await?;
        if let Some(exception) = evaluated.get("exceptionDetails") {
            bail!("`{expression}` throws {exception}");
        }
        Ok(evaluated["result"]["value"].clone())
    }

    /// Waits until an expression evaluates to `value` on a page.
    ///
    /// # Errors
    ///
    /// If it does not in half a minute.
    pub async fn expect(
        &mut self,
        tab: &Tab,
        expression: &str,
        value: impl Into<Value>,
    ) -> anyhow::Result<()> {
        let (started, value) = (Instant::now(), value.into());
        loop {
            let found = self.evaluate(tab, expression).await;
            if matches!(&found, Ok(found) if *found == value) {
                return Ok(());
            }
            ensure!(
                started.elapsed() < TIMEOUT,
                "`{expression}` should be {value}, and is {found:?}"
            );
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Clicks into the middle of the element that an expression finds, as soon as it is there.
    ///
    /// # Errors
    ///
    /// If it is not there in half a minute.
    pub async fn click(&mut self, tab: &Tab, element: &str) -> anyhow::Result<()> {
        let middle = format!(
            "(element => {{ element.scrollIntoView({{ block: 'nearest' }}); const box = \
             element.getBoundingClientRect(); return [box.x + box.width / 2, box.y + box.height / \
             2]; }})({element})"
        );
        let started = Instant::now();
        let middle = loop {
            match self.evaluate(tab, &middle).await {
                Ok(middle) => break middle,
                Err(error) if started.elapsed() > TIMEOUT => return Err(error),
                Err(_) => sleep(Duration::from_millis(20)).await,
            }
        };
        for kind in ["mousePressed", "mouseReleased"] {
            let click = json!({
                "type": kind,
                "x": middle[0],
                "y": middle[1],
                "button": "left",
                "clickCount": 1
            });
            self.call(Some(tab), "Input.dispatchMouseEvent", click)
                .await?;
        }
        Ok(())
    }

    /// Types text into the focused element.
    ///
    /// # Errors
    ///
    /// If the browser rejects the command.
    pub async fn type_text(&mut self, tab: &Tab, text: &str) -> anyhow::Result<()> {
        self.call(Some(tab), "Input.insertText", json!({ "text": text }))
            .await?;
        Ok(())
    }

    /// Presses a key, such as `Enter`, which gives `text`.
    ///
    /// # Errors
    ///
    /// If the browser rejects the command.
    pub async fn press(
        &mut self,
        tab: &Tab,
        key: &str,
        code: u8,
        text: &str,
    ) -> anyhow::Result<()> {
        for kind in ["keyDown", "keyUp"] {
            let press =
                json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code, "text": text });
            self.call(Some(tab), "Input.dispatchKeyEvent", press)
                .await?;
        }
        Ok(())
    }

    /// Calls a method of the protocol, and returns its result.
    async fn call(
        &mut self,
        tab: Option<&Tab>,
        method: &str,
        parameters: Value,
    ) -> anyhow::Result<Value> {
        self.last_id += 1;
        let mut call = json!({ "id": self.last_id, "method": method, "params": parameters });
        if let Some(tab) = tab {
            call["sessionId"] = tab.session.as_str().into();
        }
        self.socket.send(Message::text(call.to_string())).await?;
        let response = async {
            while let Some(message) = self.socket.next().await {
                let response = serde_json::from_slice::<Value>(&message?.into_data())?;
                if response["id"] == self.last_id {
                    return Ok(response);
                }
            }
            bail!("the browser has ended")
        };
        let mut response = timeout(TIMEOUT, response)
            .await
            .with_context(|| format!("no answer to {method}"))??;
        if let Some(error) = response.get("error") {
            bail!("{method}: {error}");
        }
        Ok(response["result"].take())
    }
}

//! Browser tests of the console.
//!
//! They need `chromium`. `BONSAIDB_AXE` names the file of axe-core, which checks the accessibility of each page.

mod forms;
mod lists;
mod notes;
mod shop;

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Context;
use bonsaidb_browser::{Chromium, Tab};

/// Markup that must always be escaped.
const SCRIPT: &str =
    "<img src=x onerror=\"document.title='broken'\"><script>document.title = 'broken'</script>";

/// The first column after the id.
const TEXTS: &str = "[...document.querySelectorAll('.documents tbody tr')].map(row => \
                     row.children[2].textContent).join(', ')";
const REVISION: &str = "document.querySelector('.editor .revision').textContent";

/// The arguments that start a server on free ports.
fn serve() -> [String; 5] {
    let port = || bonsaidb_testkit::ports::free_address().to_string();
    ["serve", "--listen-on", &port(), "--http", &port()].map(String::from)
}

/// The program, which is stopped when this is dropped.
struct Server(Child);

impl Server {
    /// Starts the program `name` in a new folder. Returns the link for the first administrator, too.
    fn start(command: &mut Command, name: &str, folder: &Path) -> anyhow::Result<(Self, String)> {
        let mut process = command.current_dir(folder).stderr(Stdio::piped()).spawn()?;
        let errors = process.stderr.take().context("it has none")?;
        let server = Self(process);
        let mut lines = BufReader::new(errors).lines().map_while(Result::ok);
        let announcement = lines.find(|line| line.contains("first administrator"));
        std::thread::spawn(move || lines.for_each(drop));
        announcement.context("the server has made no link")?;
        let link = std::fs::read_to_string(
            folder.join(format!("{name}.bonsaidb/first_administrator.txt")),
        )?;
        Ok((server, link.trim().to_owned()))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A browser, driven by clicks and keys.
struct Browser(Chromium);

impl Browser {
    /// Clicks the element with this text or label.
    async fn click(&mut self, tab: &Tab, text: &str) -> anyhow::Result<()> {
        let element = format!(
            "[...(document.querySelector('dialog') ?? document).querySelectorAll('a, button, \
             label, summary, input, [role=option] span')] .find(one => one.checkVisibility() && \
             !one.closest('.working') && [one.textContent.trim(), \
             one.getAttribute('aria-label')].includes({text:?}))"
        );
        self.0.click(tab, &element).await
    }

    /// Replaces the text of a field.
    async fn enter(&mut self, tab: &Tab, field: &str, text: &str) -> anyhow::Result<()> {
        let field = format!("document.querySelector({field:?})");
        self.0.click(tab, &field).await?;
        let select = format!("{field}.select()");
        self.0.evaluate(tab, &select).await?;
        self.0.type_text(tab, text).await
    }

    /// Waits until a page has this text.
    async fn see(&mut self, tab: &Tab, text: &str) -> anyhow::Result<()> {
        let seen = format!("document.body.innerText.includes({text:?})");
        self.0.expect(tab, &seen, true).await
    }

    async fn expect(&mut self, tab: &Tab, expression: &str, value: &str) -> anyhow::Result<()> {
        self.0.expect(tab, expression, value).await
    }

    /// Checks the accessibility of the page with axe-core, and that no data has become markup.
    async fn audit(&mut self, tab: &Tab) -> anyhow::Result<()> {
        if self.0.evaluate(tab, "typeof axe").await? == "undefined" {
            let axe = std::env::var_os("BONSAIDB_AXE").context("BONSAIDB_AXE is not set")?;
            self.0
                .evaluate(tab, &(std::fs::read_to_string(axe)? + "; 0"))
                .await?;
        }
        let run = "axe.run().then(({ violations }) => violations.map(one => `${location.hash}: \
                   ${one.help}: ${one.nodes[0].html}`).join('; '))";
        self.expect(tab, run, "").await?;
        self.0
            .expect(
                tab,
                "document.querySelectorAll('[onerror], body script, iframe').length",
                0,
            )
            .await
    }

    async fn go(&mut self, tab: &Tab, address: &str) -> anyhow::Result<()> {
        let go = format!("void (location.hash = {address:?})");
        self.0.evaluate(tab, &go).await?;
        Ok(())
    }
}

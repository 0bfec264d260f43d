//! A browser test of the console, from the setup link to a write conflict between two tabs.
//!
//! It needs `chromium`. `BONSAIDB_AXE` names the file of axe-core, which checks the accessibility of each page.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, ensure};
use bonsaidb_browser::{Chromium, Tab};

/// Markup that must always be escaped.
const SCRIPT: &str =
    "<img src=x onerror=\"document.title='broken'\"><script>document.title = 'broken'</script>";

/// The program, which is stopped when this is dropped.
struct Server(Child);

impl Server {
    /// Starts it on a new folder. Returns the link for the first administrator, too.
    fn start(folder: &Path) -> anyhow::Result<(Self, String)> {
        let port = || bonsaidb_testkit::ports::free_address().to_string();
        let mut process = Command::new(env!("CARGO_BIN_EXE_notes"))
            .args(["serve", "--listen-on", &port(), "--http", &port()])
            .current_dir(folder)
            .stderr(Stdio::piped())
            .spawn()?;
        let errors = process.stderr.take().context("it has none")?;
        let server = Self(process);
        let mut lines = BufReader::new(errors).lines().map_while(Result::ok);
        let announcement = lines.find(|line| line.contains("first administrator"));
        std::thread::spawn(move || lines.for_each(drop));
        announcement.context("the server has made no link")?;
        let link = std::fs::read_to_string(folder.join("notes.bonsaidb/first_administrator.txt"))?;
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
            "[...document.querySelectorAll('a, button, label, summary')].find(one => one.checkVisibility() && !one.disabled \
                && [one.textContent.trim(), one.getAttribute('aria-label')].includes({text:?}))"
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

    async fn go(&mut self, tab: &Tab, address: &str) -> anyhow::Result<()> {
        let go = format!("void (location.hash = {address:?})");
        self.0.evaluate(tab, &go).await?;
        Ok(())
    }
}

fn editor(text: &str, color: &str) -> String {
    serde_json::json!({ "text": text, "color": color }).to_string()
}

const DOCUMENT: &str = ".editor textarea";
const TEXTS: &str = "[...document.querySelectorAll('.documents tbody tr')].map(row => row.children[2].textContent).join(', ')";
const REVISION: &str = "document.querySelector('.editor .head .faint').textContent";
const GROUPS: &str =
    "[...document.querySelectorAll('main tbody tr')].map(row => row.textContent).join(', ')";

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn the_console_works_end_to_end() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (_server, link) = Server::start(folder.path())?;
    let mut browser = Browser(Chromium::start().await?);

    let one = browser.0.open(&link).await?;
    browser.see(&one, "The first administrator").await?;
    browser.expect(&one, "location.hash", "").await?;
    browser.enter(&one, "[name=username]", "ada").await?;
    browser
        .enter(&one, "[name=password]", "correct horse")
        .await?;
    browser.click(&one, "Begin").await?;

    // The first document. The command beside it has the fields that it needs.
    browser.see(&one, r#"-d '{"text":""}'"#).await?;
    browser.click(&one, "New").await?;
    browser.enter(&one, DOCUMENT, r#"{"text": 5}"#).await?;
    browser.click(&one, "Save").await?;
    browser
        .see(
            &one,
            "text: invalid type: integer `5`, expected a string (line 1)",
        )
        .await?;
    browser
        .enter(&one, DOCUMENT, &editor(SCRIPT, "green"))
        .await?;
    browser.click(&one, "Save").await?;
    browser.expect(&one, TEXTS, SCRIPT).await?;
    browser.expect(&one, REVISION, "rev 0").await?;

    // Another tab shares the login, and its inserts show up here.
    let (address, _) = link.split_once('#').context("the link has no secret")?;
    let two = browser.0.open(address).await?;
    browser.click(&two, "New").await?;
    browser
        .enter(&two, DOCUMENT, &editor("Water the tree", "green"))
        .await?;
    browser.click(&two, "Save").await?;
    browser
        .expect(&one, TEXTS, &format!("{SCRIPT}, Water the tree"))
        .await?;

    change_one_document(&mut browser, &one, &two).await?;
    query_the_notes(&mut browser, &two).await?;
    follow_a_view(&mut browser, &one, &two).await?;
    name_a_key(&mut browser, &one, &two).await?;
    check_accessibility(&mut browser, &one).await
}

/// Both tabs change the second document. The later one gets a conflict, and resolves it.
async fn change_one_document(browser: &mut Browser, one: &Tab, two: &Tab) -> anyhow::Result<()> {
    browser.click(one, "2").await?;
    browser
        .expect(
            one,
            "document.querySelector('.editor h2').textContent",
            "notes/2",
        )
        .await?;
    browser
        .enter(one, DOCUMENT, &editor("Water both trees", "green"))
        .await?;
    browser
        .enter(two, DOCUMENT, &editor("Water the flowers", "red"))
        .await?;
    browser.click(two, "Save").await?;
    browser.expect(two, REVISION, "rev 1").await?;
    browser.click(one, "Save").await?;
    browser.see(one, "Revision 1 was stored meanwhile").await?;
    browser.see(one, "Water the flowers").await?;
    browser.click(one, "Overwrite with mine").await?;
    browser.expect(one, REVISION, "rev 2").await?;
    browser
        .expect(two, TEXTS, &format!("{SCRIPT}, Water both trees"))
        .await?;
    Ok(())
}

/// Sorts by a column, mends a filter, and reads its plan.
async fn query_the_notes(browser: &mut Browser, tab: &Tab) -> anyhow::Result<()> {
    browser.go(tab, "#/data/notes/notes").await?;
    browser.click(tab, "text").await?;
    browser
        .expect(
            tab,
            "document.querySelector('[aria-sort=ascending]')?.textContent",
            "text",
        )
        .await?;
    browser.click(tab, "text").await?;
    browser
        .expect(tab, TEXTS, &format!("Water both trees, {SCRIPT}"))
        .await?;
    for (filter, expected) in [
        ("text = 1", "column 6"),
        ("txt > 'A'", "did you mean `text`"),
        ("text > 'A'", "1 document"),
    ] {
        browser.enter(tab, "[name=where]", filter).await?;
        browser.click(tab, "Find").await?;
        browser.see(tab, expected).await?;
    }
    browser.expect(tab, TEXTS, "Water both trees").await?;
    browser.click(tab, "Query plan").await?;
    browser.see(tab, "#[index(text)]").await
}

/// A view changes in one tab when the other one deletes a document.
async fn follow_a_view(browser: &mut Browser, one: &Tab, two: &Tab) -> anyhow::Result<()> {
    browser.click(two, "Views").await?;
    browser.click(two, "By key").await?;
    browser.expect(two, GROUPS, "green2").await?;
    browser.click(one, "Delete").await?;
    browser.see(one, "Delete it permanently?").await?;
    browser.click(one, "Delete").await?;
    browser.expect(one, TEXTS, SCRIPT).await?;
    browser.expect(two, GROUPS, "green1").await?;
    Ok(())
}

/// Names must be escaped, like contents.
async fn name_a_key(browser: &mut Browser, one: &Tab, two: &Tab) -> anyhow::Result<()> {
    browser.click(two, "Key-value").await?;
    browser.click(two, "New").await?;
    browser.enter(two, "[name=key]", SCRIPT).await?;
    browser.enter(two, "[name=value]", "5").await?;
    browser.click(two, "Save").await?;
    browser
        .expect(
            two,
            "document.querySelector('.editor h2').textContent",
            SCRIPT,
        )
        .await?;
    browser
        .expect(
            two,
            "document.querySelector('main tbody a').textContent",
            SCRIPT,
        )
        .await?;
    for tab in [one, two] {
        let broken = "document.querySelectorAll('main img, main script').length + document.title.startsWith('broken')";
        browser.0.expect(tab, broken, 0).await?;
    }
    Ok(())
}

/// Checks the accessibility of every page with axe-core.
async fn check_accessibility(browser: &mut Browser, tab: &Tab) -> anyhow::Result<()> {
    let axe = std::env::var_os("BONSAIDB_AXE").context("BONSAIDB_AXE is not set")?;
    let axe = std::fs::read_to_string(axe)?;
    browser.0.evaluate(tab, &format!("{axe}; 0")).await?;
    let mut found = Vec::new();
    for address in [
        "#/data",
        "#/data/notes/notes/1",
        "#/data/notes/notes?order=text",
        "#/data/notes/notes?where=text=1",
        "#/views",
        "#/views/notes/notes/by-color?group",
        "#/keys",
        "#/live",
        "#/access/users/ada",
        "#/access/groups/administrators",
        "#/access/tokens",
        "#/access/may",
        "#/operations",
        "#/api",
    ] {
        browser.go(tab, address).await?;
        let calm = "new Promise(resolve => setTimeout(resolve, 500))";
        browser.0.evaluate(tab, calm).await?;
        let run = "axe.run().then(({ violations }) => violations.map(one => `${one.help}: ${one.nodes[0].html}`).join('; '))";
        let violations = browser.0.evaluate(tab, run).await?;
        if violations != "" {
            found.push(format!("{address}: {violations}"));
        }
    }
    ensure!(found.is_empty(), "{found:#?}");
    Ok(())
}

//! A browser test of the issue tracker, with two users of different teams. Each has a Chromium, and so its own cookies.

use anyhow::Result;
use bonsaidb_browser::{Chromium, Tab};
use serde_json::Value;

use super::node::Node;
use super::tracker::tracker;

/// Markup that must appear as text.
const MARKUP: &str = "<img src=x onerror=alert(1)>";
const ISSUES: &str = ".issues a";
const TEAMS: &str = ".teams a";

struct Person(Chromium, Tab);

impl Person {
    async fn found_team(node: &Node, name: &str, team: &str) -> Result<Self> {
        let mut browser = Chromium::start().await?;
        let tab = browser.open(&format!("http://{}/", node.address)).await?;
        let mut person = Self(browser, tab);
        person.click("Create an account").await?;
        person.enter("username", name).await?;
        person.enter("password", "a tree in a pot").await?;
        person.click("Sign up").await?;
        person.see("h1", &["No team yet"]).await?;
        person.enter("name", team).await?;
        person.click("Create").await?;
        person.see("h1, .teams a", &[team, team]).await?;
        Ok(person)
    }

    async fn evaluate(&mut self, script: &str) -> Result<Value> {
        self.0.evaluate(&self.1, script).await
    }

    /// Runs `action` on a visible element as soon as there is one. Live updates move elements, so it uses no coordinates.
    async fn with(&mut self, condition: &str, action: &str) -> Result<()> {
        let script = format!(
            "[...document.querySelectorAll('a, button, [name]')].some(one => \
             one.checkVisibility() && !one.disabled && {condition} && ({action}, true))"
        );
        self.0.expect(&self.1, &script, true).await
    }

    async fn click(&mut self, text: &str) -> Result<()> {
        self.with(&format!("one.textContent == {text:?}"), "one.click()")
            .await
    }

    async fn enter(&mut self, name: &str, text: &str) -> Result<()> {
        self.with(
            &format!("one.name == {name:?}"),
            "one.focus(), one.select()",
        )
        .await?;
        self.0.type_text(&self.1, text).await
    }

    async fn choose(&mut self, name: &str, value: &str) -> Result<()> {
        let action = format!(
            "one.value = {value:?}, ['input', 'change'].map(kind => one.dispatchEvent(new \
             Event(kind, {{ bubbles: true }})))"
        );
        self.with(&format!("one.name == {name:?}"), &action).await
    }

    /// Waits until the elements of `selector` have exactly these texts.
    async fn see(&mut self, selector: &str, texts: &[&str]) -> Result<()> {
        let found =
            format!("[...document.querySelectorAll({selector:?})].map(one => one.textContent)");
        self.0.expect(&self.1, &found, texts).await
    }

    async fn report(&mut self, title: &str) -> Result<()> {
        self.click("New issue").await?;
        self.enter("title", title).await?;
        self.enter("body", &format!("It crashes {MARKUP} often"))
            .await?;
        self.click("Create issue").await?;
        self.see("h2", &[title]).await
    }

    async fn add_member(&mut self, name: &str) -> Result<()> {
        self.click("Members").await?;
        self.enter("member", name).await?;
        self.click("Add member").await
    }

    /// Returns the body of a response, or its status if that is an error.
    async fn fetch(&mut self, url: &Value) -> Result<Value> {
        self.evaluate(&format!(
            "fetch({url}).then(one => one.ok ? one.text() : one.status)"
        ))
        .await
    }

    /// Checks that the page has no error and no injected element, and that it is accessible.
    async fn audit(&mut self) -> Result<()> {
        self.see("#problem, img", &[""]).await?;
        self.evaluate(&(std::fs::read_to_string(std::env::var("BONSAIDB_AXE")?)? + ";0"))
            .await?;
        let faults = "axe.run().then(({ violations }) => violations.map(one => one.id + \
                      one.nodes[0].html).join())";
        self.0.expect(&self.1, faults, "").await
    }
}

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn two_users_see_only_their_teams() -> Result<()> {
    let node = Node::serving(tracker);
    let ada = &mut Person::found_team(&node, "ada", "Red").await?;
    let ben = &mut Person::found_team(&node, "ben", "Blue").await?;
    ben.report("Slow login").await?;
    ada.report(MARKUP).await?;
    ada.evaluate(
        "{ const chosen = new DataTransfer(), input = document.querySelector('[type=file]'); \
         chosen.items.add(new File(['a trace'], 'log #1.txt', { type: 'text/plain' })); \
         input.files = chosen.files; input.dispatchEvent(new Event('change')); }",
    )
    .await?;
    ada.see(".files a", &["log #1.txt"]).await?;
    let file = ada
        .evaluate("document.querySelector('.files a').href")
        .await?;

    // Neither a link nor a request without the page's filter reveals the other team.
    let link = ada.evaluate("location.hash").await?;
    ben.evaluate(&format!("location.hash = {link}")).await?;
    ben.see(ISSUES, &["Slow login"]).await?;
    assert_eq!(ben.fetch(&file).await?, 404);
    assert_eq!(
        ben.fetch(&"api/db/tracker/docs/issues?search=crash&count".into())
            .await?,
        "1"
    );

    // A new member sees the team, its issues and its comments without a reload.
    ada.add_member("ben").await?;
    ada.see(".members button", &["Remove"]).await?;
    // The live update may precede the response, which resets the form.
    ada.see("main form button:enabled", &["Add member"]).await?;
    ada.add_member("ben").await?;
    ada.see("main .refusal", &["ben is a member already."])
        .await?;
    ada.audit().await?;
    ben.click("Red").await?;
    ben.see(ISSUES, &[MARKUP]).await?;
    assert_eq!(ben.fetch(&file).await?, "a trace");
    ada.report("Broken export").await?;
    ben.see(ISSUES, &["Broken export", MARKUP]).await?;
    ben.choose("order", "created").await?;
    ben.see(ISSUES, &[MARKUP, "Broken export"]).await?;
    ada.choose("status", "Closed").await?;
    ben.see(ISSUES, &[MARKUP]).await?;
    ben.choose("status", "Closed").await?;
    ben.enter("search", "crashing expo").await?;
    ben.see("mark", &["export", "crashes"]).await?;
    ben.audit().await?;
    ben.click("Broken export").await?;
    ben.enter("text", MARKUP).await?;
    ben.click("Comment").await?;
    ada.see(".comments b, .comments .text", &["ben", MARKUP])
        .await?;
    ada.audit().await?;

    // The loss of the membership takes the open issue off the page.
    ada.click("Members").await?;
    ada.click("Remove").await?;
    ben.see(TEAMS, &["Blue"]).await?;
    ben.see(ISSUES, &["Slow login"]).await?;
    assert_eq!(ben.fetch(&file).await?, 404);

    ben.click("Log out").await?;
    ben.enter("username", "ben").await?;
    ben.enter("password", "a tree in a pot").await?;
    ben.audit().await?;
    ben.click("Log in").await?;
    ben.see(ISSUES, &["Slow login"]).await
}

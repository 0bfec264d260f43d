//! `Person`: a user of a page. Each has a Chromium, and so its own cookies.

use anyhow::Result;
use bonsaidb_browser::{Chromium, Tab};
use serde_json::Value;

/// Markup that must appear as text.
pub const MARKUP: &str = "<img src=x onerror=alert(1)>";

pub struct Person(Chromium, Tab);

impl Person {
    pub async fn at(url: &str) -> Result<Self> {
        let mut browser = Chromium::start().await?;
        let tab = browser.open(url).await?;
        Ok(Self(browser, tab))
    }

    pub async fn sign_up(&mut self, name: &str) -> Result<()> {
        self.click("Create an account").await?;
        self.enter("username", name).await?;
        self.enter("password", "a tree in a pot").await?;
        self.click("Sign up").await
    }

    /// Waits until a script has this value.
    pub async fn expect(&mut self, script: &str, value: impl Into<Value>) -> Result<()> {
        self.0.expect(&self.1, script, value).await
    }

    pub async fn evaluate(&mut self, script: &str) -> Result<Value> {
        self.0.evaluate(&self.1, script).await
    }

    /// Runs `action` on a visible element as soon as there is one. Live updates move elements, so it uses no coordinates.
    pub async fn with(&mut self, condition: &str, action: &str) -> Result<()> {
        let script = format!(
            "[...document.querySelectorAll('a, button, [name]')].some(one => \
             one.checkVisibility() && !one.disabled && {condition} && ({action}, true))"
        );
        self.0.expect(&self.1, &script, true).await
    }

    pub async fn click(&mut self, text: &str) -> Result<()> {
        self.with(&format!("one.textContent == {text:?}"), "one.click()")
            .await
    }

    pub async fn enter(&mut self, name: &str, text: &str) -> Result<()> {
        self.with(
            &format!("one.name == {name:?}"),
            "one.focus(), one.select()",
        )
        .await?;
        self.0.type_text(&self.1, text).await
    }

    pub async fn choose(&mut self, name: &str, value: &str) -> Result<()> {
        let action = format!(
            "one.value = {value:?}, ['input', 'change'].map(kind => one.dispatchEvent(new \
             Event(kind, {{ bubbles: true }})))"
        );
        self.with(&format!("one.name == {name:?}"), &action).await
    }

    /// Waits until the elements of `selector` have exactly these texts.
    pub async fn see(&mut self, selector: &str, texts: &[&str]) -> Result<()> {
        let found =
            format!("[...document.querySelectorAll({selector:?})].map(one => one.textContent)");
        self.0.expect(&self.1, &found, texts).await
    }

    /// Returns the body of a response, or its status if that is an error.
    pub async fn fetch(&mut self, url: &Value) -> Result<Value> {
        self.evaluate(&format!(
            "fetch({url}).then(one => one.ok ? one.text() : one.status)"
        ))
        .await
    }

    /// Checks that the page has no error and no injected element, and that it is accessible.
    pub async fn audit(&mut self) -> Result<()> {
        self.see("#problem, img[onerror]", &[""]).await?;
        self.evaluate(&(std::fs::read_to_string(std::env::var("BONSAIDB_AXE")?)? + ";0"))
            .await?;
        let faults = "axe.run().then(({ violations }) => violations.map(one => one.id + \
                      one.nodes[0].html).join())";
        self.0.expect(&self.1, faults, "").await
    }
}

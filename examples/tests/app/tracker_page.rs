//! A browser test of the issue tracker, with two users of different teams.

use anyhow::Result;

use super::node::Node;
use super::person::{MARKUP, Person};
use super::tracker::tracker;

const ISSUES: &str = ".issues a";
const TEAMS: &str = ".teams a";

impl Person {
    async fn found_team(node: &Node, name: &str, team: &str) -> Result<Self> {
        let mut person = Self::at(&format!("http://{}/", node.address)).await?;
        person.sign_up(name).await?;
        person.see("h1", &["No team yet"]).await?;
        person.enter("name", team).await?;
        person.click("Create").await?;
        person.see("h1, .teams a", &[team, team]).await?;
        Ok(person)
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

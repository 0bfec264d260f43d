//! Tests of the recipe site: in browsers, with two cooks and a visitor, and on three nodes.

use std::process::Command;

use anyhow::Result;
use serde_json::json;

use super::node::{Node, wait};
use super::person::{MARKUP, Person};

const TITLES: &str = ".cards h2";
const COMMENTS: &str = ".comments .text";

pub fn recipes(words: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_recipes"));
    command.args(words.split_whitespace());
    command
}

#[test]
fn the_program_has_at_most_a_hundred_lines() {
    assert!(include_str!("../../recipes/main.rs").lines().count() <= 100);
}

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn a_recipe_is_private_then_shared_then_public() -> Result<()> {
    let node = Node::serving(recipes);
    let url = format!("http://{}/", node.address);
    let (ada, ben, visitor) = (
        &mut Person::at(&url).await?,
        &mut Person::at(&url).await?,
        &mut Person::at(&url).await?,
    );
    for (cook, name) in [(&mut *ada, "ada"), (&mut *ben, "ben")] {
        cook.click("Log in").await?;
        cook.sign_up(name).await?;
    }
    ada.click("Account").await?;
    ada.enter("name", "Elm Street").await?;
    ada.click("Found a household").await?;
    ada.see(".members li", &["ada"]).await?;
    let link = ada
        .evaluate("document.querySelector('[name=link]').value")
        .await?;
    ben.see("nav a", &["New recipe", "Account"]).await?;
    ben.evaluate(&format!("location = {link} + 'x'")).await?;
    ben.click("Join").await?;
    ben.expect(
        "document.querySelector('#problem').textContent.includes('no longer')",
        true,
    )
    .await?;
    ben.evaluate(&format!("location = {link}")).await?;
    ben.see("#problem", &[""]).await?;
    ben.click("Join").await?;
    ben.see(".members li", &["ada", "benLeave"]).await?;
    ben.audit().await?;
    ben.click("Recipes").await?;

    ada.click("New recipe").await?;
    ada.enter("title", "Pea soup").await?;
    ada.enter("text", "Boil the peas").await?;
    ada.evaluate(
        "new OffscreenCanvas(1200, 600).getContext('2d').canvas.convertToBlob().then(blob => { \
         const chosen = new DataTransfer(); chosen.items.add(new File([blob], 'a #1.png')); \
         document.querySelector('[type=file]').files = chosen.files; })",
    )
    .await?;
    ada.click("Save").await?;
    ada.expect("document.querySelector('article img')?.naturalWidth", 1_024)
        .await?;
    ada.enter("text", MARKUP).await?;
    ada.click("Comment").await?;
    ada.see(COMMENTS, &[MARKUP]).await?;
    ada.audit().await?;
    let photo = ada
        .evaluate("document.querySelector('article img').src")
        .await?;
    let count = "api/db/recipes/docs/comments?count".into();
    assert_eq!(
        (ben.fetch(&photo).await?, ben.fetch(&count).await?),
        (404.into(), "0".into())
    );

    ada.choose(
        "audience",
        link.as_str().unwrap().rsplit('/').nth(1).unwrap(),
    )
    .await?;
    ben.see(".cards h2, .cards small", &["Pea soup", "ada · Elm Street"])
        .await?;
    assert_eq!(
        (visitor.fetch(&photo).await?, ben.fetch(&count).await?),
        (404.into(), "1".into())
    );

    ada.choose("audience", "public").await?;
    visitor
        .expect("document.querySelector('.cards img')?.naturalWidth", 512)
        .await?;
    visitor.enter("search", "cake").await?;
    visitor.see(TITLES, &[]).await?;
    visitor.enter("search", "boiling so").await?;
    visitor.audit().await?;
    for reader in [&mut *ben, &mut *visitor] {
        reader.click("Pea soupada · Public").await?;
    }
    ben.enter("text", "Tasty").await?;
    ben.click("Comment").await?;
    visitor.see(COMMENTS, &[MARKUP, "Tasty"]).await?;

    ben.click("Account").await?;
    ben.enter("password", "a tree in a pot").await?;
    ben.click("Delete my account and recipes").await?;
    visitor.see(COMMENTS, &[MARKUP]).await?;
    ada.choose("audience", "").await?;
    visitor
        .see("h1, .comments", &["This recipe is private or gone"])
        .await
}

#[test]
#[ignore = "slow: hashes passwords at their real cost on three nodes"]
fn a_form_is_stored_and_paid_for_once_across_nodes_and_kills() {
    const RECIPES: &str = "/api/db/recipes/docs/recipes";
    let first = Node::serving(recipes);
    let ada = first.expect(
        201,
        "POST /api/sign-up",
        &[],
        r#"{"username": "ada", "password": "a tree in a pot"}"#,
    );
    let (login, mut nodes) = (ada.bearer(), first.into_cluster());
    let doc = json!({"title": "", "text": "", "public": false, "author": ada.json()["id"]});
    let part = "\r\n--cut\r\nContent-Disposition: form-data; name=";
    let form = format!("{part}doc\r\n\r\n{doc}{part}file; filename=a.gif\r\n\r\nGIF89a\r\n--cut--");
    let headers = [
        &*login,
        "Idempotency-Key: 1",
        "Content-Type: multipart/form-data; boundary=cut",
    ];
    let post = |node: &Node| {
        wait(|| {
            Some(node.send(&format!("POST {RECIPES}"), &headers, &form))
                .filter(|one| one.status < 500)
        })
        .json()
    };
    let id = post(&nodes[1])["id"].take();
    for killed in 0..3 {
        nodes[killed].kill();
        assert_eq!(post(&nodes[(killed + 1) % 3])["id"], id);
        nodes[killed].serve("");
        let (node, file) = (
            &nodes[killed],
            format!("GET {RECIPES}/{}/files/a.gif", id.as_str().unwrap()),
        );
        wait(|| (node.send(&file, &[&login], "").body == "GIF89a").then_some(()));
        node.expect(404, &file, &[], "");
        // The profile, the recipe, and the entry and the chunk of its file.
        wait(|| {
            (node.send("GET /api/login", &[&login], "").json()["usage"]["documents"] == 4)
                .then_some(())
        });
    }
}

//! Logins by `OpenID` Connect, in Chromium, at npm's `oidc-provider`. That is on another site, so the rules for cookies apply.

use std::net::SocketAddr;
use std::process::Command;

use anyhow::Result;
use bonsaidb_testkit::ports::free_address;
use serde_json::{Value, json};

use super::node::{Helper, Node};
use super::person::Person;
use super::recipes::recipes;

const UNCONFIRMED: &str = "give your password, or log in by your provider again";

/// Starts a provider with a new key, and without sessions.
fn provider(address: SocketAddr, node: &Node) -> Helper {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/app/provider.mjs");
    let callback = format!("http://{}/api/login/oidc/test/callback", node.address);
    Helper::listening(
        Command::new("node").args([script, &address.port().to_string(), &callback]),
        address,
    )
}

impl Person {
    async fn log_in_at_provider(&mut self, name: &str) -> Result<()> {
        self.enter("login", name).await?;
        self.enter("password", "any").await?;
        self.click("Sign-in").await?;
        self.click("Continue").await
    }

    async fn by_provider(url: &str, name: &str) -> Result<Self> {
        let mut person = Self::at(url).await?;
        person.click("Log in with test").await?;
        person.log_in_at_provider(name).await.map(|()| person)
    }

    async fn linked_account(&mut self) -> Result<Value> {
        self.see("section small", &["Linked to test"]).await?;
        self.evaluate("fetch('/api/login').then(one => one.json())")
            .await
    }
}

#[tokio::test]
#[ignore = "needs Chromium and oidc-provider, which `.ci/ignored` installs"]
async fn a_provider_signs_up_logs_in_and_links_only_by_its_subject() -> Result<()> {
    let (mut node, address) = (Node::new(recipes), free_address());
    let (url, other_origin) = (
        format!("http://{}/#account", node.address),
        format!("http://localhost:{}", node.address.port()),
    );
    node.serve(&format!(
        "--oidc test,http://localhost:{},site,secret --allow-origin {other_origin}",
        address.port()
    ));
    let first = provider(address, &node);
    let earlier = &mut Person::by_provider(&url, "ada").await?;
    let ada = earlier.linked_account().await?;
    assert_eq!(
        json!([ada["user"], ada["email"], ada["verified"]]),
        json!(["ada", "ada@example.com", true])
    );

    drop(first);
    let _rotated = provider(address, &node);
    let again = &mut Person::by_provider(&url, "ada").await?;
    assert_eq!(again.linked_account().await?["id"], ada["id"]);

    // That login confirms no other session, which may be stolen.
    earlier.click("Delete my account and recipes").await?;
    earlier.see("#problem", &[UNCONFIRMED]).await?;

    // Her address and her name open nothing.
    Person::by_provider(&url, "ada+other")
        .await?
        .expect("location.hash", "#problem=email-taken")
        .await?;
    let other = Person::by_provider(&url, "ada+unverified")
        .await?
        .linked_account()
        .await?;
    assert!(other["id"] != ada["id"] && other["user"] != "ada" && other["email"].is_null());

    let ben = &mut Person::at(&url).await?;
    ben.sign_up("ben").await?;
    ben.click("Link test").await?;
    ben.see("#problem", &[UNCONFIRMED]).await?;
    ben.enter("password", "a tree in a pot").await?;
    ben.click("Link test").await?;
    ben.log_in_at_provider("benjamin").await?;
    ben.linked_account().await?;

    // A page of another origin gets a token, and forgets the fragment.
    let db = format!(
        "import('http://{}/api/client.js').then(one => one.connect('recipes'))",
        node.address
    );
    ben.evaluate(&format!("location = '{other_origin}/livez'"))
        .await?;
    ben.expect("location.pathname", "/livez").await?;
    ben.evaluate(&format!("{db}.then(db => db.logInWith('test'))"))
        .await?;
    ben.expect("location.hash.includes('token=')", true).await?;
    ben.expect(
        &format!("{db}.then(db => db.user()).then(me => me.user + location.hash)"),
        "ben",
    )
    .await?;

    ben.evaluate(&format!("location = '{url}'")).await?;
    ben.linked_account().await?;
    ben.evaluate(&format!(
        "void {db}.then(db => db.unlink('test', 'a tree in a pot'))"
    ))
    .await?;
    ben.click("Log in with test").await?;
    assert_eq!(ben.linked_account().await?["user"], "benjamin");

    for (target, kind) in [
        ("/callback?code=a&state=b", "login-expired"),
        ("?next=//example.com/", "invalid-request"),
        ("?next=https://example.com/", "invalid-request"),
    ] {
        let response = node.expect(303, &format!("GET /api/login/oidc/test{target}"), &[], "");
        assert_eq!(
            response
                .header("location")
                .split_once("#problem=")
                .unwrap()
                .1,
            kind
        );
    }

    again.click("Delete my account and recipes").await?;
    again.click("Log in with test").await?;
    assert_ne!(again.linked_account().await?["id"], ada["id"]);
    Ok(())
}

//! Tests of the issue tracker by HTTP: its size, its rules, and a cluster of three.

use std::io::{BufRead, BufReader};
use std::process::Command;

use serde_json::{Value, json};

use super::node::{Node, wait};

const DOCS: &str = "/api/db/tracker/docs";

pub fn tracker(words: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tracker"));
    command.args(words.split_whitespace());
    command
}

struct Account {
    id: Value,
    login: String,
}

fn application(username: &str, name: &str) -> String {
    json!({ "username": username, "password": "a tree in a pot", "profile": { "name": name } })
        .to_string()
}

impl Account {
    fn sign_up(node: &Node, name: &str) -> Self {
        let response = node.expect(201, "POST /api/sign-up", &[], &application(name, name));
        Self {
            id: response.json()["id"].take(),
            login: response.bearer(),
        }
    }

    /// Sends `METHOD PATH` below the collections.
    #[track_caller]
    fn expect(&self, node: &Node, status: u16, line: &str, body: &Value) -> Value {
        let line = line.replacen(' ', &format!(" {DOCS}/"), 1);
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        serde_json::from_str(&node.expect(status, &line, &[&self.login], &body).body)
            .unwrap_or_default()
    }

    #[track_caller]
    fn get(&self, node: &Node, path: &str) -> Value {
        self.expect(node, 200, &format!("GET {path}"), &Value::Null)
    }

    #[track_caller]
    fn add(&self, node: &Node, collection: &str, document: &Value) -> String {
        let added = self.expect(node, 201, &format!("POST {collection}"), document);
        added["id"].as_str().unwrap().to_owned()
    }
}

fn issue(team: &str, title: &str) -> Value {
    json!({ "team": team, "title": title, "body": "", "status": "Open" })
}

#[test]
fn the_program_has_under_140_lines() {
    let source = include_str!("../../tracker/main.rs");
    assert!(source.lines().count() < 140);
    for escape in ["mod ", "include!", "rustfmt"] {
        assert!(!source.contains(escape), "{escape}");
    }
}

#[test]
fn users_cannot_forge_names_authors_times_or_roles() {
    let node = &Node::serving(tracker);
    node.expect(422, "POST /api/sign-up", &[], &application("eve", "ben"));
    let [ada, ben] = ["ada", "ben"].map(|name| Account::sign_up(node, name));
    let team = ada.add(node, "teams", &json!({ "name": "Red" }));
    let member = json!({ "user": ben.id, "team": team, "role": "Member" });
    ben.expect(node, 403, "POST members", &member);
    ben.expect(node, 403, "POST issues", &issue(&team, "Hello"));
    let membership = ada.add(node, "members", &member);
    ada.expect(node, 409, "POST members", &member);
    ben.expect(
        node,
        403,
        &format!("PATCH members/{membership}"),
        &json!({ "role": "Owner" }),
    );

    assert_eq!(
        ben.expect(node, 422, "POST issues", &issue(&team, " "))["field"],
        "title"
    );
    let mut forged = issue(&team, "Hello");
    (forged["author"], forged["created"]) = (ada.id.clone(), "2001-01-01T00:00:00Z".into());
    let id = ben.add(node, "issues", &forged);
    ada.expect(node, 200, &format!("PUT issues/{id}"), &forged);
    let stored = ada.get(node, &format!("issues/{id}"));
    assert!(
        stored["author"] == ben.id && stored["created"] != forged["created"],
        "{stored}"
    );

    let comment = json!({ "text": "Yes", "issue": id, "team": team, "author": ada.id });
    ben.expect(node, 403, "POST comments", &comment);
    ada.add(node, "comments", &comment);
    let spam = json!({ "text": "Buy", "issue": id, "team": team, "author": ben.id });
    let spam = ben.add(node, "comments", &spam);
    ada.expect(node, 204, &format!("DELETE comments/{spam}"), &Value::Null);
    for field in ["title", "body"] {
        let long = json!({ field: "a".repeat(70_000) });
        assert_eq!(
            ben.expect(node, 422, &format!("PATCH issues/{id}"), &long)["field"],
            field
        );
    }
    ben.expect(node, 403, &format!("DELETE issues/{id}"), &Value::Null);
    ben.expect(
        node,
        204,
        &format!("DELETE members/{membership}"),
        &Value::Null,
    );
    assert!(node.run("list comments").unwrap().contains("Yes"));
    ada.expect(node, 204, &format!("DELETE teams/{team}"), &Value::Null);
    assert_eq!(node.run("list comments").unwrap(), "");
}

#[test]
#[ignore = "needs Python"]
fn generated_data_is_imported() {
    let node = Node::serving(tracker);
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tracker/generate.py");
    let generated = Command::new("python3")
        .args([script, "data", "30"])
        .current_dir(&node.home)
        .status();
    assert!(generated.unwrap().success());
    for name in ["profiles", "teams", "members", "issues", "comments"] {
        node.run(&format!("import {name} data/{name}.jsonl"))
            .unwrap();
    }
    assert_eq!(
        node.run("list issues")
            .unwrap()
            .matches("2024-01-01T")
            .count(),
        30
    );
}

#[test]
#[ignore = "slow: hashes passwords at their real cost on three nodes"]
fn the_same_program_runs_on_three_nodes() {
    let first = Node::serving(tracker);
    let ada = Account::sign_up(&first, "ada");
    let [first, second, third] = &mut first.into_cluster();
    let ben = Account::sign_up(third, "ben");
    let red = ada.add(second, "teams", &json!({ "name": "Red" }));
    let blue = ben.add(first, "teams", &json!({ "name": "Blue" }));
    let secret = ada.add(third, "issues", &issue(&red, "Secret crashes"));
    ben.add(second, "issues", &issue(&blue, "Other crashes"));
    let file = format!("issues/{secret}/files/log.json");
    ada.expect(second, 200, &format!("PUT {file}"), &json!("a log"));
    let is_isolated = |node: &Node| {
        node.expect(200, "GET /", &[], "");
        assert_eq!(ada.get(node, &file), "a log");
        assert_eq!(ada.get(node, &format!("issues/{secret}"))["author"], ada.id);
        assert_eq!(ben.get(node, "issues?search=crash&count"), 1);
        ben.expect(node, 404, &format!("GET issues/{secret}"), &Value::Null);
        ben.expect(node, 404, &format!("GET {file}"), &Value::Null);
        ben.expect(node, 403, "POST issues", &issue(&red, "Hello"));
    };
    [&*first, second, third].into_iter().for_each(is_isolated);

    let live = third.begin(
        &format!("GET {DOCS}/issues?count"),
        &[&ben.login, "Accept: text/event-stream"],
        "",
    );
    // Heartbeats would keep the test waiting.
    let lines = BufReader::new(live.unwrap())
        .lines()
        .take(40)
        .map(Result::unwrap);
    let mut events = lines.filter(|line| line.starts_with("data:"));
    assert_eq!(events.next().unwrap(), "data: 1");
    let membership = ada.add(
        second,
        "members",
        &json!({ "user": ben.id, "team": red, "role": "Member" }),
    );
    assert_eq!(events.next().unwrap(), "data: 2");
    ada.expect(
        first,
        204,
        &format!("DELETE members/{membership}"),
        &Value::Null,
    );
    assert_eq!(events.next().unwrap(), "data: 1");

    first.kill();
    for node in [&*second, third] {
        let body = issue(&red, "Later").to_string();
        wait(|| {
            (node
                .send(&format!("POST {DOCS}/issues"), &[&ada.login], &body)
                .status
                == 201)
                .then_some(())
        });
        is_isolated(node);
    }
    Account::sign_up(second, "cleo");
}

/// Regression: commands ran validators only while the program served.
#[test]
fn commands_are_validated_with_and_without_a_server() {
    let mut node = Node::serving(tracker);
    assert!(!node.log().contains("warning:"));
    let team = Account::sign_up(&node, "ada").add(&node, "teams", &json!({ "name": "Red" }));
    let untitled = issue(&team, "").to_string();
    std::fs::write(node.home.path().join("bad.jsonl"), &untitled).unwrap();
    for _ in 0..2 {
        node.run(&format!("add issues {}", issue(&team, "Hello")))
            .unwrap();
        for command in [
            &*format!("add issues {untitled}"),
            "import issues bad.jsonl",
            r#"patch issues --all {"title":""}"#,
        ] {
            let error = node.run(command).unwrap_err();
            assert!(error.contains("1 to 200 characters"), "{command}: {error}");
        }
        node.kill();
    }
    assert!(!node.run("list issues").unwrap().contains("1970-01-01"));
}

#[test]
fn the_profile_of_a_sign_up_has_a_type_and_names_a_taken_field() {
    let node = Node::serving(tracker);
    node.run(r#"put profiles 1 {"name":"ada"}"#).unwrap();
    let taken = node.expect(409, "POST /api/sign-up", &[], &application("ada", "ada"));
    assert_eq!(taken.json()["field"], "name");
    let description = node.expect(200, "GET /api/openapi.json", &[], "").json();
    let form = description["paths"]["/sign-up"].to_string();
    assert!(form.contains("#/components/schemas/Profile"), "{form}");
}

#[test]
fn support_staff_view_as_end_users_only() {
    let node = Node::serving(tracker);
    Account::sign_up(&node, "ada").add(&node, "teams", &json!({ "name": "Red" }));
    let typo = node.messages("admin group create typo --allow Acess.Bypass");
    assert!(typo.contains("did you mean `Access.Bypass`"), "{typo}");
    for command in [
        "group create support --on bonsaidb.end_users --allow EndUsers.List --allow \
         Server.AssumeIdentity",
        "user create boss",
        "user create sam",
        "user add-group sam support",
    ] {
        assert!(
            !node
                .messages(&format!("admin {command}"))
                .contains("warning")
        );
    }
    let printed = node.run("admin token create sam").unwrap();
    let token = printed[printed.find("bdb_").unwrap()..]
        .split_whitespace()
        .next()
        .unwrap();
    let sam = Account {
        id: Value::Null,
        login: format!("Authorization: Bearer {token}"),
    };
    assert_eq!(sam.get(&node, "teams?count&as_user=ada"), 1);
    sam.expect(&node, 403, "GET teams?as_user=boss", &Value::Null);
}

#[test]
fn a_restore_warns_if_it_separates_accounts_from_profiles() {
    let mut node = Node::serving(tracker);
    Account::sign_up(&node, "ada");
    node.kill();
    node.run("backup add saved").unwrap();
    std::fs::remove_file(node.home.path().join("tracker.bonsaidb/_hosted/data.btree")).unwrap();
    for (options, warns) in [
        ("--only _hosted --replace", false),
        ("--only tracker --replace", true),
        ("--only _admin --replace", true),
        ("--only tracker --as copy", false),
        ("--replace", false),
    ] {
        let printed = node.messages(&format!("backup restore saved {options}"));
        assert_eq!(printed.contains("may lack profiles"), warns, "{options}");
    }
}

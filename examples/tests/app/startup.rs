//! Tests of the mistakes that `serve` reports when it starts.

use std::path::Path;

use axum::Router;
use axum::routing::get;
use bonsaidb::app::{App, SignUp};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::node::Node;
use super::probe::program;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "profiles")]
struct Profile {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "secrets")]
#[access(read = nobody)]
struct Secret {}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[access(scope = user, read = owner)]
#[search(text)]
struct Note {
    user: u64,
    text: String,
}

#[derive(Schema)]
#[schema(name = "club", collections = [Profile, Secret, Note])]
struct Club;

/// Has sign-up, unless the file `closed` exists.
fn club() -> App<Club> {
    if Path::new("closed").exists() {
        return App::new("club");
    }
    App::new("club").sign_up(SignUp::with_profile::<Profile>())
}

fn refusal(node: &Node) -> String {
    node.run(&format!("serve -l {0} --http {0}", node.address))
        .unwrap_err()
}

#[test]
fn unreachable_collections_and_searches_get_warnings() {
    let log = Node::serving(program(club)).log();
    assert!(log.contains("profiles` has no `#[access"), "{log}");
    assert!(log.contains("add `within = user`"), "{log}");
    assert!(!log.contains("secrets`"), "{log}");
}

#[test]
fn a_route_at_a_reserved_path_is_refused() {
    let node = Node::new(program(|| {
        let mine = Router::new().route("/mine", get("mine"));
        club().routes(Router::new().nest("/api", mine))
    }));
    assert!(refusal(&node).contains("`/api/mine` would never be called"));
}

#[test]
fn end_users_and_their_pending_deletions_need_sign_up() {
    let mut node = Node::serving(program(club));
    let form = r#"{"username": "ada", "password": "a tree in a pot"}"#;
    node.expect(201, "POST /api/sign-up", &[], form);
    node.kill();
    let closed = node.home.path().join("closed");
    std::fs::write(&closed, "").unwrap();
    assert!(refusal(&node).contains("users_max(0)"));
    node.run("end-users delete ada").unwrap();
    assert!(refusal(&node).contains("users_max(0)"));

    std::fs::remove_file(&closed).unwrap();
    node.serve("");
    node.kill();
    std::fs::write(&closed, "").unwrap();
    node.serve("");
}

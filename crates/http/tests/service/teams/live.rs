//! Tests of live queries under access rules.

use bonsaidb_http::internal::gateway::{Access, Live, respond};
use bonsaidb_local::AsyncStorage;

use super::*;
use crate::stream_fixture::stream;

/// Queries on issue 1, and a part of their result after `cy` has left its team.
const QUERIES: &[(&str, &str)] = &[
    ("docs/issues", r#""items":[]"#),
    ("docs/issues?where=title!=''", r#""items":[]"#),
    ("docs/issues?include=team", r#""items":[]"#),
    ("docs/issues?search=bug&where=team==1", r#""items":[]"#),
    ("docs/issues/1", "document-not-found"),
    ("views/issues/by-team-and-title?prefix=1", ""),
];

pub struct Events(Incoming);

impl Events {
    pub async fn open(world: &World, user: &str, target: &str) -> Self {
        let request = world.request(user, &format!("GET /api/db/t/{target}"));
        let response = request
            .with("accept", "text/event-stream")
            .send_streaming()
            .await;
        assert_eq!(response.status(), 200, "{target}");
        Self(response.into_body())
    }

    pub async fn expect(&mut self, part: &str) -> String {
        let next = async {
            loop {
                let event = self.0.frame().await.unwrap().unwrap().into_data().unwrap();
                if !event.starts_with(b":") {
                    return String::from_utf8_lossy(&event).into_owned();
                }
            }
        };
        let event = timeout(TIMEOUT, next).await.expect(part);
        assert!(event.contains(part), "{part}: {event}");
        event
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_result_follows_its_documents_and_the_membership() {
    for (target, afterwards) in QUERIES {
        let world = World::new().await;
        let mut events = Events::open(&world, "cy", target).await;
        events.expect("first bug").await;
        world
            .put("issues/1", json!({"team": 1, "title": "old bug"}))
            .await;
        events.expect("old bug").await;
        if target.contains("include") {
            world.put("teams/1", json!({"name": "renamed"})).await;
            events.expect("renamed").await;
        }
        world.expect(204, "ada", "DELETE members/3").await;
        assert!(!events.expect(afterwards).await.contains("bug"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn attachments_and_public_documents_are_live() {
    let world = World::new().await;
    let mut files = Events::open(&world, "cy", "docs/issues/1/files").await;
    let mut news = Events::open(&world, "nobody", "docs/news").await;
    files.expect("[]").await;
    news.expect("[]").await;
    world.put("news/1", json!({"text": "hello"})).await;
    news.expect("hello").await;
    world.expect(200, "ada", "PUT issues/1/files/a.txt x").await;
    files.expect("a.txt").await;
    world.expect(204, "ada", "DELETE members/3").await;
    files.expect("document-not-found").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_share_neither_results_nor_their_end() {
    let mut world = World::new().await;
    let token = world.add_token("phone", "ada").await;
    let mut phone = Events::open(&world, "phone", "docs/issues").await;
    phone.expect("first bug").await;
    Events::open(&world, "bob", "docs/issues")
        .await
        .expect("[]")
        .await;
    Events::open(&world, "root", "docs/issues?as_user=bob")
        .await
        .expect("[]")
        .await;
    let mut others = [
        Events::open(&world, "ada", "docs/issues").await,
        Events::open(&world, "root", "docs/issues?as_user=ada").await,
    ];
    for events in &mut others {
        events.expect("first bug").await;
    }
    world
        .expect(204, "root", &format!("DELETE /api/tokens/{token}"))
        .await;
    world
        .put("issues/1", json!({"team": 1, "title": "later"}))
        .await;
    for events in &mut others {
        events.expect("later").await;
    }
    assert!(phone.0.frame().await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_has_a_quota_and_is_not_woken_by_other_teams() {
    let world = World::new().await;
    let storage = AsyncStorage::clone(&world.server);
    let live = Live::new(
        storage.clone(),
        |storage, request| {
            Box::pin(async move { respond(&storage, Access::default(), request).await })
        },
        |_, task| drop(tokio::spawn(task)),
    );
    let listen = async |user: &str, target: &str| {
        let session = storage
            .assume_identity(IdentityReference::user(user).unwrap())
            .await
            .unwrap();
        respond(
            &session,
            Access {
                live: Some(&live),
                ..Access::default()
            },
            stream(&format!("/db/t/{target}")),
        )
        .await
    };
    let mut streams = Vec::new();
    for target in QUERIES
        .iter()
        .map(|query| query.0)
        .chain(["docs/issues/1/files"])
        .cycle()
        .take(64)
    {
        streams.push(listen("ada", target).await);
    }
    assert!(streams.iter().all(|stream| stream.status == 200));
    assert_eq!(listen("ada", "docs/teams").await.status, 503);

    // These rounds outlast the polling interval.
    let mut witness = Events::open(&world, "bob", "docs/issues?count").await;
    for count in 0..15 {
        witness.expect(&format!("data: {count}")).await;
        world
            .put(
                &format!("issues/{}", 100 + count),
                json!({"team": 2, "title": "bug"}),
            )
            .await;
        world
            .put("teams/2", json!({"name": count.to_string()}))
            .await;
        world.put("issues/100/files/a", json!(count)).await;
    }
    assert_eq!(live.evaluations(), 64);
    assert_eq!(listen("bob", "docs/teams").await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_oversized_result_has_its_own_problem() {
    let world = World::new().await;
    let mut events = Events::open(&world, "ada", "docs/teams/1").await;
    events.expect("team").await;
    world
        .put("teams/1", json!({"name": contents(8 << 20)}))
        .await;
    events.expect("live-result-too-large").await;
    let request = world
        .request("cy", "GET teams/1")
        .with("accept", "text/event-stream");
    assert_eq!(request.send().await.status, 400);
    world.put("teams/1", json!({"name": "short"})).await;
    events.expect("short").await;
}

//! Tests of paths, IP addresses, shared text, signed durations and `TextKey` in indexes, in filters and as ids.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bonsaidb_core::connection::AsyncStorageConnection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::key::TextKey;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_http::internal::gateway::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Fixture, get, request};

/// Takes two ascending values, each as a document and as an id shows it.
async fn assert_key(fixture: Fixture, values: Value, ids: [&str; 2]) {
    for row in [1, 0] {
        let path = format!("bugs/{}", ids[row].replace('/', "%2F"));
        let body = json!({"value": values[row]}).to_string();
        fixture
            .ok(request(Method::Put, &path, "").with_body(body))
            .await;
    }
    for (query, expected) in [
        (String::new(), &ids[..]),
        ("order=value; require_index".to_owned(), &ids),
        (
            format!("where=value > '{}'; require_index", ids[0]),
            &ids[1..],
        ),
        (format!("where=$id == '{}'", ids[0]), &ids[..1]),
    ] {
        let page = fixture.ok(get(&query)).await;
        let found = page["items"].as_array().unwrap().iter();
        let found: Vec<_> = found.map(|item| &item["id"]).collect();
        assert_eq!(json!(found), json!(expected), "{query}");
    }
    let groups = fixture.ok(get("group=value; reduce=max(value)")).await;
    assert_eq!(groups[0]["key"]["value"], values[0]);
    assert_eq!(groups[1]["value"]["max(value)"], values[1]);
}

macro_rules! keys {
    ($($name:ident: $type:ty, $values:tt, $ids:expr;)+) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            #[derive(Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "bugs", primary_key = $type)]
            #[index(value)]
            struct Bug {
                value: $type,
            }
            assert_key(Fixture::of::<Bug>().await, json!($values), $ids).await;
        }
    )+};
}

keys! {
    a_path_is_a_key: PathBuf, ["a/b", "a.rs"], ["a/b", "a.rs"];
    an_address_is_a_key: IpAddr, ["9.0.0.1", "1::"], ["9.0.0.1", "1::"];
    an_ipv4_address_is_a_key: Ipv4Addr, ["9.0.0.1", "10.0.0.1"], ["9.0.0.1", "10.0.0.1"];
    an_ipv6_address_is_a_key: Ipv6Addr, ["::a", "::10"], ["::a", "::10"];
    shared_text_is_a_key: Arc<str>, ["a", "b"], ["a", "b"];
    boxed_text_is_a_key: Box<str>, ["a", "b"], ["a", "b"];
    a_duration_of_jiff_is_a_key: jiff::SignedDuration, ["-PT1.5S", "PT2H"], ["-1.5s", "7200s"];
    a_duration_of_chrono_is_a_key: chrono::TimeDelta, [[-2, 0], [1, 0]], ["-2s", "1s"];
    a_foreign_type_is_a_key: TextKey<SocketAddr>, ["1.1.1.1:10", "1.1.1.1:9"],
        ["1.1.1.1:10", "1.1.1.1:9"];
}

#[tokio::test(flavor = "multi_thread")]
async fn a_path_starts_with_whole_components() {
    #[derive(Debug, Serialize, Deserialize)]
    struct Unreflected {
        path: PathBuf,
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "bugs")]
    #[index(path)]
    #[index(lower(text), name = folded)]
    #[index(text)]
    struct Bug {
        path: Option<PathBuf>,
        inner: Unreflected,
        text: Arc<str>,
        host: TextKey<SocketAddr>,
    }

    let fixture = Fixture::of::<Bug>().await;
    let db = fixture.storage.database::<Bug>("work").await.unwrap();
    for text in ["src", "src//lib.rs", "src-old/lib.rs", "/src"] {
        let bug = Bug {
            path: Some(text.into()),
            inner: Unreflected { path: text.into() },
            text: text.into(),
            host: "[::a]:80".parse().unwrap(),
        };
        bug.push_into_async(&db).await.unwrap();
    }
    for (query, ids) in [
        ("where=path.starts_with('src/'); require_index", &[1, 2][..]),
        ("where=path.starts_with(''); order=path", &[4, 1, 2, 3]),
        ("where=inner.path.starts_with('src')", &[1, 2]),
        ("where=text.starts_with('src-'); require_index", &[3]),
    ] {
        assert_eq!(fixture.ids(query).await, ids, "{query}");
    }
    let found = Bug::find_async(&db)
        .filter(|b| b.path.starts_with(Path::new("src")) & b.path.ne("src/lib.rs"))
        .filter(|b| b.host.eq("[::A]:80") & b.host.starts_with("[::a"));
    assert_eq!(found.count().await.unwrap(), 1);
}

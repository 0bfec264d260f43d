//! The test of access rules by non-interference (Goguen and Meseguer, 1982).
//!
//! A random history runs in two worlds. One also has *noise*: writes, unreadable and expired documents in teams that the user is
//! not in at that time. The user has every permission on the database but `Access.Bypass`.
//!
//! 1. The user's answers are the same in both worlds, apart from the list in [`normalize`].
//! 2. They agree with a [`model`], so a database that refuses everything fails.
//! 3. The user changes only what the model allows.

mod generate;
mod history;
mod joins;
mod model;
mod normalize;
mod requests;
mod schema;
mod world;

use bonsaidb::client::AsyncClient;
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::core::internal::request::{Blocking, Service};
use bonsaidb::core::permissions::bonsai::{BonsaiAction, ServerAction};
use bonsaidb::core::permissions::{ActionName, Permissions, Statement};
use bonsaidb::prelude::*;
use bonsaidb::server::ServerConfiguration;
use bonsaidb::server::cluster::PlacementPolicy;
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;
use tokio::runtime::Runtime;

use self::model::Model;
use self::schema::{Kind, Sharded, Whole};
use self::world::{Exchange, World};
use crate::cluster_clients::TestNode;

/// The way from the user to the database.
#[derive(Clone, Copy, PartialEq)]
enum Route {
    Blocking,
    Async,
    Client,
    /// A client of a node without a replica.
    Forwarded,
}

#[test]
fn a_blocking_handle_reveals_nothing() {
    compare_worlds::<Whole>(Route::Blocking);
}

#[test]
fn an_async_handle_reveals_nothing() {
    compare_worlds::<Whole>(Route::Async);
}

#[test]
fn shards_reveal_nothing() {
    compare_worlds::<Sharded>(Route::Async);
}

#[test]
fn a_server_reveals_nothing() {
    compare_worlds::<Whole>(Route::Client);
}

#[test]
#[ignore = "slow: runs a long history on two clusters"]
fn forwarded_requests_reveal_nothing() {
    compare_worlds::<Whole>(Route::Forwarded);
}

#[test]
#[ignore = "slow: runs a long history on two clusters"]
fn shards_on_another_node_reveal_nothing() {
    compare_worlds::<Sharded>(Route::Forwarded);
}

fn compare_worlds<S: Schema>(route: Route) {
    with_seeds(1, |seed| {
        let seed = 4 * seed + route as u64;
        let [quiet, noisy] =
            [None, Some(Random::new(!seed))].map(|noise| run::<S>(route, seed, noise));
        for (quiet, noisy) in quiet.iter().zip(&noisy) {
            assert_eq!(quiet.answer, noisy.answer, "{}", quiet.request);
        }
        assert_eq!(quiet.len(), noisy.len());
        for name in ["get_multiple", "reduce", "reduce_grouped", "pin_search"] {
            assert!(
                quiet
                    .iter()
                    .any(|one| one.name == name && one.answer.is_ok()),
                "each `{name}` has failed"
            );
        }
        let parts = ["projection: Including(", "Target(", "Subquery("];
        let has_joins = S::schema_name() != Sharded::schema_name();
        for part in &parts[..if has_joins { 3 } else { 1 }] {
            let mut answered = quiet.iter().filter(|one| one.answer.is_ok());
            assert!(
                answered.any(|one| one.request.contains(part)),
                "each `{part}` has failed"
            );
        }
        let refused = quiet.iter().filter(|one| one.answer.is_err()).count();
        println!("totals: answers={} errors={refused}", quiet.len());
    });
}

/// Runs a history on new servers, and returns its transcript.
fn run<S: Schema>(route: Route, seed: u64, noise: Option<Random>) -> Vec<Exchange> {
    let (runtime, is_sharded) = (
        Runtime::new().unwrap(),
        S::schema_name() == Sharded::schema_name(),
    );
    let mut nodes = runtime.block_on(start::<S>(route, is_sharded));
    let (server, entry) = (nodes[0].server(), &nodes[nodes.len() - 1]);
    let (id, operator, local, remote) = runtime.block_on(async {
        // The id of the user's profile must not be that of noise.
        let mut id = server.create_user("ada").await.unwrap();
        if id % 2 == 1 {
            id = server.create_user("bo").await.unwrap();
        }
        let identity = || IdentityReference::user(id).unwrap();
        let local = server.assume_identity(identity()).await.unwrap();
        let client = AsyncClient::new(entry.url())
            .unwrap()
            .assume_identity(identity())
            .await
            .unwrap();
        (
            id,
            server.database::<S>("app").await.unwrap(),
            local.database::<S>("app").await.unwrap(),
            client.database::<S>("app").await.unwrap(),
        )
    });
    let _context = runtime.enter();
    let user: &dyn Service = match route {
        Route::Blocking => local.as_blocking(),
        Route::Async => &Blocking(&local),
        Route::Client | Route::Forwarded => &Blocking(&remote),
    };
    let (operator, kinds) = (
        operator.as_blocking(),
        &Kind::ALL[..Kind::ALL.len() - usize::from(is_sharded)],
    );
    let mut world = World {
        operator,
        user,
        model: Model::read(operator, id, kinds),
        random: Random::new(seed),
        noise,
        transcript: Vec::new(),
    };
    world.run();
    for node in nodes.iter_mut().rev() {
        runtime.block_on(node.stop());
    }
    world.transcript
}

/// Returns the node with the database, and then the one that forwards to it, if any.
async fn start<S: Schema>(route: Route, is_sharded: bool) -> Vec<TestNode> {
    let mut nodes = Vec::new();
    if route == Route::Forwarded {
        nodes.push(TestNode::with(None, configure).await);
        nodes.push(TestNode::with(nodes.first(), configure).await);
    } else {
        nodes.push(TestNode::alone(tempfile::tempdir().unwrap(), configure).await);
    }
    let server = nodes[0].server();
    if is_sharded {
        server
            .create_sharded_database::<S>("app", 3, false)
            .await
            .unwrap();
    } else {
        server.create_database::<S>("app", false).await.unwrap();
    }
    if let Some(node) = server.node() {
        node.place("app", PlacementPolicy::default().with_nodes([node.id()]))
            .await
            .unwrap();
        node.wait_converged().await.unwrap();
    }
    nodes
}

fn configure(configuration: ServerConfiguration) -> ServerConfiguration {
    let statement = Statement::for_any()
        .allowing(&ActionName(vec!["Database".into()]))
        .allowing(&BonsaiAction::Server(ServerAction::Connect))
        .allowing(&BonsaiAction::Server(ServerAction::AssumeIdentity));
    let permissions = Permissions::from(vec![statement]);
    let configuration = configuration
        .default_permissions(permissions.clone())
        .authenticated_permissions(permissions);
    configuration
        .with_schema::<Whole>()
        .and_then(Builder::with_schema::<Sharded>)
        .unwrap()
}

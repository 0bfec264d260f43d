//! The errors that are constructed instead of provoked: those of clients and clusters, and rare ones.

use bonsaidb::client::BlockingClient;
use bonsaidb::client::url::Url;
use bonsaidb::core::document::DocumentId;
use bonsaidb::core::key::NextValueError;
use bonsaidb::core::key::time::TimeError;
use bonsaidb::core::networking;
use bonsaidb::core::schema::Qualified;

use super::*;

pub fn networks(page: &mut Page) {
    page.section("Clients");
    page.record("The address is not one of a server.", {
        BlockingClient::new(Url::parse("https://example.com").unwrap())
    });
    for (what, error) in [
        (
            "The server cannot be reached.",
            networking::Error::ConnectTimeout,
        ),
        (
            "The server takes too long.",
            networking::Error::RequestTimeout,
        ),
        ("The connection is lost.", networking::Error::Disconnected),
        (
            "The client cannot decode a response.",
            networking::Error::UnexpectedResponse("a number".to_owned()),
        ),
    ] {
        page.add_error(what, &Error::Networking(error));
    }
    let name = bonsaidb::core::api::ApiName::private("water");
    page.add_error(
        "A custom API is called that the server does not have.",
        &Error::ApiNotFound(name),
    );
}

/// Errors that a test cannot provoke.
#[allow(clippy::too_many_lines)] // a table
pub fn rare_errors(page: &mut Page) {
    use bonsaidb::local::Error as Local;
    page.section("Rare errors");
    let collection = Plant::collection_name();
    let path = || "/data/garden".into();
    let full = "a commit to database `garden` failed because the disk is full: free some space, \
                then try again";
    for (what, error) in [
        (
            "Two views of a collection have the same name.",
            Error::ViewAlreadyRegistered(ByHeight.view_name()),
        ),
        (
            "Two collections of a schema have the same name.",
            Error::CollectionAlreadyDefined,
        ),
        (
            "All ids are used up.",
            Error::DocumentPush(collection, NextValueError::WouldWrap),
        ),
        (
            "A password cannot be hashed.",
            Error::Password("too long".to_owned()),
        ),
        (
            "Bytes are not text.",
            String::from_utf8(vec![0xff])
                .map_err(Error::from)
                .unwrap_err(),
        ),
        (
            "A time does not fit into its type.",
            Error::Time(TimeError::DeltaNotRepresentable),
        ),
        (
            "A view lacks documents that do not decode.",
            Error::IncompleteView(Box::new(bonsaidb::core::IncompleteView {
                view: ByHeight.view_name(),
                count: 1,
                documents: vec![(DocumentId::from_u64(7), "missing field `height`".to_owned())],
            })),
        ),
        (
            "A closure transaction conflicts in every attempt.",
            Error::TransactionConflict {
                collection: Plant::collection_name(),
                attempts: 32,
            },
        ),
        (
            "An update changes a natural id.",
            Error::NaturalIdMismatch {
                collection: Plant::collection_name(),
                id: Box::new(DocumentId::from_u64(7)),
                natural_id: Box::new(DocumentId::from_u64(8)),
            },
        ),
        (
            "A client stores what does not decode.",
            Error::InvalidDocument {
                collection: Plant::collection_name(),
                reason: "missing field `height`".to_owned(),
            },
        ),
        (
            "A write refers to a missing document.",
            Error::ReferenceNotFound(broken_reference()),
        ),
        (
            "A foreign key restricts a deletion.",
            Error::DocumentReferenced(broken_reference()),
        ),
        ("The disk is full.", Error::DiskFull(full.to_owned())),
        (
            "A node of a cluster cannot serve a request now.",
            Error::unavailable(
                "another node is the leader of database `garden`: send writes there",
            ),
        ),
        (
            "A connection lacks an operation.",
            Error::unsupported("this connection cannot skip unreadable documents"),
        ),
        (
            "JSON does not match the type of a collection.",
            Error::invalid_json("colour: there is no such field"),
        ),
        (
            "A filter names a field that the type does not have.",
            Error::UnknownField("there is no field `colour`".to_owned()),
        ),
        (
            "A function of the program panics.",
            Error::Panicked {
                function: "the validator of `private.plants`".to_owned(),
                message: "attempt to divide by zero".to_owned(),
            },
        ),
        (
            "A step fails.",
            Error::StepFailed(Box::new(bonsaidb::core::StepFailure {
                database: "garden".to_owned(),
                step: "water".to_owned(),
                document: Some((Plant::collection_name(), DocumentId::from_u64(7))),
                cause: "it is too dry".to_owned(),
            })),
        ),
        (
            "A program names a collection that a step has renamed.",
            Error::collection_renamed(&Qualified::private("herbs"), &Plant::collection_name()),
        ),
        (
            "A stream is no longer valid.",
            Error::expired(
                "the stream has ended: it was not read for too long, or its login was revoked",
            ),
        ),
        (
            "A peer sends an unexpected message.",
            Error::protocol("the results do not belong to the transaction"),
        ),
        (
            "The handler of a custom API panics.",
            Error::internal("the handler of `water` has panicked"),
        ),
        ("Too many logins are tried.", Local::TooManyLogins.into()),
        (
            "A cluster gets more writes than it can commit.",
            Error::Overloaded {
                database: "garden".to_owned(),
                retry_after: std::time::Duration::from_millis(600),
            },
        ),
        (
            "A validator refuses a document.",
            Error::Refused(Box::new(bonsaidb::core::Refusal {
                collection: Some(bonsaidb::core::schema::Qualified::private("plants")),
                field: "name".to_owned(),
                reason: "must not be empty".to_owned(),
                operation: None,
            })),
        ),
        (
            "The folder of a database was put there by hand.",
            Local::UnlistedDatabase { path: path() }.into(),
        ),
        (
            "The catalog is rebuilt, and a database has a schema that is not registered.",
            Local::UnknownSchema { path: path() }.into(),
        ),
        (
            "The folder is one of the published BonsaiDb 0.5.",
            Local::PublishedFormat { path: path() }.into(),
        ),
        (
            "The folder is one of an earlier preview of 0.6.",
            Local::OlderFormat { path: path() }.into(),
        ),
        (
            "A view is behind in a storage that is open read-only.",
            Local::OutdatedView {
                view: ByHeight.view_name(),
            }
            .into(),
        ),
        (
            "Data is compressed, and the build lacks that feature.",
            Local::CompressionDisabled {
                what: "document 42".to_owned(),
            }
            .into(),
        ),
        (
            "A backup is made of a database in which documents are damaged.",
            Local::IncompleteBackup {
                count: 2,
                first: "document 42 of `private.plants` is damaged".to_owned(),
            }
            .into(),
        ),
        (
            "No backup has the requested state.",
            Local::StateNotInBackups {
                database: "garden".to_owned(),
                transaction: 1_203,
            }
            .into(),
        ),
        (
            "A restore would lose a collection.",
            Local::UnknownCollectionInBackup {
                database: "garden".to_owned(),
                collection: "private.seeds".parse().unwrap(),
            }
            .into(),
        ),
        (
            "A large backup is restored into an existing database.",
            Local::RestoreTooLarge {
                database: "garden".to_owned(),
            }
            .into(),
        ),
        (
            "A record on disk is damaged.",
            Local::Damaged {
                what: "the key-value store".to_owned(),
            }
            .into(),
        ),
    ] {
        page.add_error(what, &error);
    }
}

pub fn clusters(page: &mut Page) {
    use bonsaidb::server::cluster::NodeError;

    page.section("Clusters");
    page.add_error(
        "A cluster is changed while it has no leader.",
        &NodeError::NoLeader,
    );
    page.add_error("A removed node is started.", &NodeError::Removed);
    page.add_error(
        "A failover is forced without need.",
        &NodeError::LeaderReachable,
    );
    page.text.push_str(
        "\nSee also [the errors of an unavailable cluster](../operations/cluster.md#clients), and \
         [what shards refuse](../operations/shards.md#unsupported-operations).\n",
    );
}

fn broken_reference() -> Box<bonsaidb::core::BrokenReference> {
    Box::new(bonsaidb::core::BrokenReference {
        collection: Plant::collection_name(),
        id: Some(DocumentId::from_u64(7)),
        field: "parent".to_owned(),
        target: Plant::collection_name(),
        target_id: Some(DocumentId::from_u64(3)),
    })
}

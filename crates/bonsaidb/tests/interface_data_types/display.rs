//! API compatibility tests of the `Display` output of public data types and errors.

use bonsaidb::core::admin::{Admin, AuthenticationToken};
use bonsaidb::core::connection::SensitiveBytes;
use bonsaidb::core::limits;
use bonsaidb::core::schema::{Authority, InvalidNameError, QualifiedName};

use super::*;

#[test]
fn display_output_is_stable() {
    assert_eq!(
        header().to_string(),
        "7$2a@0-7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed"
    );
    assert!(format!("{:?}", header().revision).starts_with("Revision(0-7692c3ad"));
    assert_eq!(
        format!("{:?}", SensitiveString::from("secret")),
        "SensitiveString(...)"
    );
    assert_eq!(
        format!("{:?}", SensitiveBytes(Bytes::from(vec![1]))),
        "SensitiveBytes(...)"
    );
    assert_eq!(ViewUpdatePolicy::Eager.to_string(), "Eager");
    let name = CollectionName::new("a.b", "c_d");
    assert_eq!(format!("{name} {name:#}"), "a.b.c_d a_2eb.c_5fd");
    assert_eq!(name.authority, Authority::from("a.b"));
    assert_eq!(name.name.as_ref(), "c_d");
    assert_eq!(String::from(Name::new("n")), "n");
    assert_eq!("a_2eb.c_5fd".parse::<CollectionName>().unwrap(), name);
    assert_eq!("a.b".parse::<QualifiedName>().unwrap().encoded(), "a.b");
    let InvalidNameError(text) = "nothing".parse::<SchemaName>().unwrap_err();
    assert_eq!(text, "nothing");
    assert_eq!(SchemaName::from(name.clone()).to_string(), "a.b.c_d");
    let view = ViewName {
        collection: name,
        name: Name::new("v.w"),
    };
    assert_eq!(view.to_string(), "a.b.c_d.v.w");
    assert_eq!(format!("{view:#}").parse::<ViewName>().unwrap(), view);
    assert_eq!(Milliseconds::new(5).to_string(), "5ms");
    assert_eq!(
        SecondsSinceUnixEpoch::from_representation(3).to_string(),
        "3"
    );
    assert_eq!(
        "1.5"
            .parse::<SecondsSinceUnixEpoch>()
            .unwrap()
            .representation(),
        1
    );
    assert_eq!(
        Admin::schema_name().to_string(),
        "khonsulabs.bonsaidb-admin"
    );
    let admin = Admin::schematic().unwrap();
    let mut collections = admin
        .collections()
        .map(ToString::to_string)
        .collect::<Vec<_>>();
    collections.sort();
    assert_eq!(
        collections,
        [
            "bonsaidb.authentication-tokens",
            "bonsaidb.databases",
            "khonsulabs.permission-group",
            "khonsulabs.role",
            "khonsulabs.user",
        ]
    );
    assert!(admin.contains_collection::<AuthenticationToken>());
    assert_eq!(limits::LIST_TRANSACTIONS_MAX_RESULTS, 1000);
    assert_eq!(limits::LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT, 100);
}

#[test]
fn every_error_message_names_its_subject() {
    let collection = Memo::collection_name();
    let view = ViewName {
        collection: collection.clone(),
        name: Name::new("by-text"),
    };
    let other = || {
        Box::new(Header {
            id: DocumentId::from_u64(43),
            revision: Revision::new(b"two"),
        })
    };
    let texts: [(Error, &[&str]); 14] = [
        (
            Error::SchemaMismatch {
                database_name: "name".into(),
                schema: SchemaName::private("new"),
                stored_schema: SchemaName::private("old"),
            },
            &["name", "private.new", "private.old"],
        ),
        (
            Error::SchemaAlreadyRegistered(SchemaName::private("s")),
            &["private.s"],
        ),
        (
            Error::SchemaNotRegistered(SchemaName::private("s")),
            &["private.s"],
        ),
        (
            Error::ViewAlreadyRegistered(view.clone()),
            &["private.data.by-text"],
        ),
        (Error::InvalidDatabaseName("b_d".into()), &["b_d"]),
        (Error::DatabaseNotFound("none".into()), &["none"]),
        (Error::DatabaseNameAlreadyTaken("taken".into()), &["taken"]),
        (
            Error::DocumentNotFound(collection.clone(), Box::new(DocumentId::from_u64(42))),
            &["private.data", "42"],
        ),
        (
            Error::DocumentConflict(collection.clone(), Box::new(header())),
            &["private.data", "42", "revision 0"],
        ),
        (
            Error::UniqueKeyViolation {
                view,
                conflicting_document: Box::new(header()),
                existing_document: other(),
            },
            &["private.data.by-text", "42", "43"],
        ),
        (
            Error::DocumentPush(collection, bonsaidb::core::key::NextValueError::WouldWrap),
            &["private.data"],
        ),
        (Error::InvalidUnicode("broken".into()), &["broken"]),
        (Error::Password("hash".into()), &["hash"]),
        (Error::other("there", "failed"), &["there", "failed"]),
    ];
    for (error, parts) in texts {
        let text = error.to_string();
        for part in parts {
            assert!(text.contains(part), "{part} is missing in {text}");
        }
    }
}

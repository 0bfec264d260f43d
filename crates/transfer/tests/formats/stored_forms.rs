//! Round trips of documents that are not of the current type in the default format.

use std::net::Ipv4Addr;

use bonsaidb_core::connection::{Connection, LowLevelConnection};
use bonsaidb_core::key::Key;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_core::transmog::Format;
use bonsaidb_core::transmog_pot::Pot;
use bonsaidb_local::Database;
use bonsaidb_transfer::export::{Export, TextFormat};
use bonsaidb_transfer::import::{Csv, Import, JsonLines};
use serde::{Deserialize, Serialize};

use super::support::{File, Untyped, all, database, import};

fn store<C: Collection>(database: &Database, contents: Vec<u8>) {
    database
        .apply_transaction(Transaction::insert(C::collection_name(), None, contents))
        .unwrap();
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "prices")]
struct Euros {
    amount: u128,
}

/// It has the same field, so only the version tells the two apart.
#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "prices", previous = [Euros])]
struct Cents {
    amount: u128,
}

impl From<Euros> for Cents {
    fn from(euros: Euros) -> Self {
        Self {
            amount: euros.amount * 100,
        }
    }
}

#[test]
fn older_documents_keep_their_meaning() {
    let original = database::<Cents>();
    store::<Cents>(
        &original,
        <Euros as SerializedCollection>::serialize(&Euros { amount: 2 }).unwrap(),
    );
    Cents { amount: 5 }.push_into(&original).unwrap();
    let [typed, untyped] = File::both_exports(&original);
    assert_eq!(typed.query("SELECT * FROM prices"), ["1,200", "2,5"]);
    assert_eq!(
        untyped.query("SELECT amount, _version FROM prices"),
        ["2,1", "5,2"]
    );
    for file in [typed, untyped] {
        assert_eq!(
            all::<Cents>(&file.import::<Cents>()),
            all::<Cents>(&original)
        );
        assert!(
            import::<Euros>(&file.path)
                .unwrap_err()
                .contains("a newer program wrote it")
        );
    }
}

#[test]
fn a_later_program_converts_an_export() {
    let original = database::<Euros>();
    Euros {
        amount: 10_u128.pow(23),
    }
    .push_into(&original)
    .unwrap();
    let (from_lines, mut lines) = (database::<Cents>(), Vec::new());
    Export::new(&original)
        .unwrap()
        .write_stream(TextFormat::JsonLines, &mut lines)
        .unwrap();
    Import::new()
        .run(
            &mut JsonLines::new("input", &lines[..]),
            &from_lines,
            "prices",
        )
        .unwrap();
    for copy in [from_lines, File::export(&original).import::<Cents>()] {
        assert_eq!(all::<Cents>(&copy)[0].1.amount, 10_u128.pow(25));
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "hosts")]
struct Host {
    name: String,
    address: Option<Ipv4Addr>,
}

#[derive(Clone, Debug, PartialEq, Key, Collection)]
#[collection(name = "points", serialization = Key)]
struct Point(u8, u8);

#[derive(Debug, Collection)]
#[collection(name = "blobs", serialization = None)]
struct Blob;

#[derive(Debug, Schema)]
#[schema(name = "formats", collections = [Host, Point, Blob])]
struct Formats;

#[test]
fn other_formats_come_back() {
    let original = database::<Formats>();
    // BonsaiDb 0.5 wrote an address as four numbers.
    store::<Host>(
        &original,
        Pot::default()
            .serialize(&Host {
                name: "home".into(),
                address: Some(Ipv4Addr::LOCALHOST),
            })
            .unwrap(),
    );
    Point(1, 2).push_into(&original).unwrap();
    let blobs = [
        &b""[..],
        b"\xffver\x09\x00",
        br#"{ "b": 1.50, "a": [ ] }"#,
        b"{}",
        &Pot::default().serialize(&'a').unwrap(),
    ]
    .map(<[u8]>::to_vec);
    for blob in &blobs {
        store::<Blob>(&original, blob.clone());
    }
    for file in File::both_exports(&original) {
        let copy = file.import::<Formats>();
        assert_eq!(
            (all::<Host>(&copy), all::<Point>(&copy)),
            (all::<Host>(&original), all::<Point>(&original))
        );
        let copied = copy.collection::<Blob>().all().query().unwrap();
        assert_eq!(
            copied
                .iter()
                .map(|blob| blob.contents.to_vec())
                .collect::<Vec<_>>(),
            blobs
        );
    }
}

#[test]
fn an_edit_overrides_the_stored_bytes() {
    let original = database::<Host>();
    store::<Host>(
        &original,
        Pot::default()
            .serialize(&Host {
                name: "home".into(),
                address: None,
            })
            .unwrap(),
    );
    let file = File::export(&Untyped::new(&original));
    file.execute("UPDATE hosts SET name = 'work' WHERE _stored NOT NULL");
    assert_eq!(all::<Host>(&file.import::<Host>())[0].1.name, "work");
}

/// Users keep their exports, so this text must stay readable.
#[test]
fn definitions_of_format_1_are_read() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "things", primary_key = (u8, String))]
    struct Thing(serde_json::Value);

    let file = File::new();
    file.execute(
        r#"CREATE TABLE _bonsaidb AS SELECT 't' name, 1 format,
            '{"collection": "things", "version": 1, "columns": [
            {"name": "a", "type": "integer", "role": {"id_part": null}}, {"name": "b", "type": "text", "role": {"id_part": null}},
            {"name": "c", "type": "boolean", "role": {"field": "flag"}}, {"name": "d", "type": "real", "role": {"field": "gone"}},
            {"name": "e", "type": "byte_list", "role": {"sparse_field": "list"}}, {"name": "f", "type": "system_time", "role": "document"},
            {"name": "g", "type": "json", "role": "more_fields"}, {"name": "h", "type": "json", "role": "absent"},
            {"name": "i", "type": "number", "role": "version"}, {"name": "j", "type": "bytes", "role": "stored"}]}' definition;
        CREATE TABLE t AS SELECT 4 a, 'x' b, 1 c, NULL d, x'07' e, NULL f,
            '{"more": 2}' g, '["gone"]' h, 1 i, NULL j"#,
    );
    let (id, thing) = all::<Thing>(&file.import::<Thing>()).remove(0);
    assert_eq!(
        (id, thing.0),
        (
            (4, "x".into()),
            serde_json::json!({"flag": true, "list": [7], "more": 2})
        )
    );
}

#[test]
fn protected_fields_of_a_newer_program_are_exported() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "hosts", protect_unknown_fields)]
    struct Older {
        name: String,
    }

    let (older, host) = (
        database::<Older>(),
        Host {
            name: "home".into(),
            address: Some(Ipv4Addr::LOCALHOST),
        },
    );
    store::<Older>(
        &older,
        <Host as SerializedCollection>::serialize(&host).unwrap(),
    );
    assert_eq!(
        all::<Host>(&File::export(&older).import::<Host>()),
        [(1, host)]
    );
}

#[test]
fn csv_keeps_the_fields_of_a_map_that_are_named_like_ids() {
    #[derive(Debug, PartialEq, Serialize, Deserialize, Collection)]
    #[collection(name = "things")]
    struct Thing(serde_json::Value);

    for json in [
        r#"{"id":1,"a":2}"#,
        r#"{"_id":7}"#,
        r#"{"ID":7}"#,
        r#"{"_id":7,"id":8}"#,
    ] {
        let (original, copy, mut csv) = (database::<Thing>(), database::<Thing>(), Vec::new());
        Thing(json.parse().unwrap()).push_into(&original).unwrap();
        Export::new(&original)
            .unwrap()
            .write_stream(TextFormat::Csv, &mut csv)
            .unwrap();
        Import::new()
            .run(&mut Csv::new("input", &csv[..]).unwrap(), &copy, "things")
            .unwrap();
        assert_eq!(all::<Thing>(&copy), all::<Thing>(&original));
    }
}

#[test]
fn an_export_names_the_stored_fields_that_it_leaves_out() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "hosts")]
    struct Other {
        #[serde(alias = "name")]
        label: String,
    }

    let (other, host) = (
        database::<Other>(),
        Host {
            name: "home".into(),
            address: Some(Ipv4Addr::LOCALHOST),
        },
    );
    store::<Other>(
        &other,
        <Host as SerializedCollection>::serialize(&host).unwrap(),
    );
    let ignored = [Export::new(&other), Export::new(&Untyped::new(&other))].map(|export| {
        let file = File::new();
        Vec::from_iter(
            export
                .unwrap()
                .write_sqlite(&file.path)
                .unwrap()
                .remove(0)
                .ignored,
        )
    });
    assert_eq!(ignored, [&["address"][..], &[]]);
}

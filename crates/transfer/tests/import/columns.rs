//! The matching of columns with fields and ids, and rows that violate constraints.

use bonsaidb_core::connection::{AccessPolicy, Connection};
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_transfer::Cell;
use bonsaidb_transfer::import::{Existing, Import};
use uuid::Uuid;

use crate::support::{Cells, Note, all, collection, fails, from_csv, open, run};

#[test]
fn no_column_is_dropped_unless_it_is_ignored() {
    let (db, csv) = (open::<Note>(), "title,number,extra\na,1,\nb,2,x");
    fails(
        run(&Import::new(), &db, csv),
        "line 2: column `title` has \"a\": the type has no such field",
    );
    fails(
        run(&Import::new().rename("title", "txet"), &db, csv),
        "column `title`, renamed to `txet`, has \"a\": the type has no such field",
    );
    let import = Import::new().rename("title", "text");
    fails(run(&import, &db, csv), "line 3: column `extra`");
    fails(
        run(&import.clone().ignore("extras"), &db, csv),
        "no column `extras`",
    );
    fails(
        run(&import, &db, "title,text\na,b"),
        "columns 1 and 2 are both the field `text`",
    );
    run(&import.ignore("extra"), &db, csv).unwrap();
    assert_eq!(
        all::<Note>(&db)[1..],
        [Note {
            text: Some("b".into()),
            number: Some(2)
        }]
    );
}

#[test]
fn empty_columns_do_not_hide_an_unknown_one() {
    collection!({
        struct Flat {
            #[serde(flatten)]
            note: Note,
        }
    });
    let names = (0..=40)
        .map(|number| format!("c{number}"))
        .collect::<Vec<_>>();
    fails(
        from_csv::<Flat>(format!("{}\n{}x", names.join(","), ",".repeat(40))),
        "column `c40` has \"x\"",
    );
}

#[test]
fn names_match_in_any_usual_case() {
    collection!({
        #[serde(deny_unknown_fields)]
        struct Album {
            artist_id: u8,
            #[serde(rename = "unitPrice")]
            price: u8,
            #[serde(alias = "a.b")]
            dotted: u8,
        }
    });
    assert_eq!(
        from_csv::<Album>("ID,ArtistID,Unit Price,a.b\n9,1,2,3").unwrap(),
        [Album {
            artist_id: 1,
            price: 2,
            dotted: 3
        }]
    );
    fails(
        from_csv::<Album>("ArtistID,dotted\n1,2"),
        "line 2: missing field `unitPrice`",
    );
    fails(
        from_csv::<Album>("ArtistID,unitPrice,dotted\n,2,3"),
        "column `ArtistID` has an empty cell: the field is no `Option`",
    );
}

#[test]
fn ids_are_kept_and_later_pushes_follow_them() {
    let db = open::<Note>();
    run(&Import::new(), &db, "id,number\n,1\n1,2\n70,3").unwrap();
    let first = Note::get(&71, &db).unwrap().unwrap().contents;
    assert_eq!(first.number, Some(1));
    assert_eq!(first.push_into(&db).unwrap().header.id, 72);
    fails(
        run(&Import::new(), &db, "id,number\n-1,4"),
        "line 2: `id` cannot be kept as the id: ",
    );
    run(&Import::new().renumber(), &db, "id,number\n-1,4").unwrap();
    assert_eq!(
        Note::get(&73, &db).unwrap().unwrap().contents.number,
        Some(4)
    );
}

#[test]
fn an_id_may_be_composite_or_natural() {
    collection!(key = (String, Uuid); { struct Stock { shop: String } });
    collection!(key = String; { struct Country { #[natural_id] code: String } });
    let db = open::<Stock>();
    Import::new()
        .id("shop")
        .id("item")
        .run(
            &mut Cells("item shop", &[Cell::Blob(&[255; 16]), Cell::Integer(7)]),
            &db,
            "rows",
        )
        .unwrap();
    run(
        &Import::new(),
        &db,
        format!("id,shop\n\"[\"\"8\"\",\"\"{}\"\"]\",8", Uuid::max()),
    )
    .unwrap();
    for shop in ["7", "8"] {
        assert_eq!(
            Stock::get(&(shop.to_owned(), Uuid::max()), &db)
                .unwrap()
                .unwrap()
                .contents
                .shop,
            shop
        );
    }
    let db = open::<Country>();
    run(&Import::new(), &db, "code\n007").unwrap();
    assert!(Country::get("007", &db).unwrap().is_some());
    fails(
        run(&Import::new(), &db, "id,code\n1,IS"),
        "natural id is `IS`",
    );
}

#[test]
fn no_row_replaces_a_document_of_a_newer_version() {
    use bonsaidb_core::connection::Connection;

    let (db, newer) = (open::<Note>(), b"\xffver\x02\x00");
    db.collection::<Note>()
        .insert_bytes(&2, newer.to_vec())
        .unwrap();
    let replacing = Import::new().existing(Existing::Replace);
    fails(
        run(&replacing, &db, "id,number\n1,1\n2,2\n3,3"),
        "line 3: document 2 of `private.rows` has version 2",
    );
    assert_eq!(
        &*db.collection::<Note>().get(&2).unwrap().unwrap().contents,
        newer
    );
}

#[test]
fn a_repeated_id_fails_or_follows_the_policy() {
    let csv = "id,number\n1,1\n1,2\n2,3";
    fails(from_csv::<Note>(csv), "line 3: conflict on document 1");
    for (existing, skipped, number) in [(Existing::Skip, 1, 1), (Existing::Replace, 0, 2)] {
        let db = open::<Note>();
        assert_eq!(
            run(&Import::new().existing(existing), &db, csv)
                .unwrap()
                .skipped,
            skipped
        );
        assert_eq!(all::<Note>(&db)[0].number, Some(number));
    }
}

#[test]
fn indexes_are_enforced_and_current() {
    collection!({
        #[index(email, unique)]
        #[index(age)]
        struct User {
            email: String,
            age: u8,
        }
    });
    let db = open::<User>();
    fails(
        run(&Import::new(), &db, "email,age\na,1\nb,1\nc,1\nb,1\nd,1"),
        "line 5: ",
    );
    fails(
        run(&Import::new(), &db, "email,age\nb,1\nb,2"),
        r#"two documents of one write have `email = "b"`"#,
    );
    assert_eq!(all::<User>(&db), []);
    run(&Import::new(), &db, "email,age\na,1\nb,1").unwrap();
    assert_eq!(
        db.view::<UserByAge>()
            .with_access_policy(AccessPolicy::NoUpdate)
            .query()
            .unwrap()
            .len(),
        2
    );
}

//! Tests of foreign keys that use a declared index.

use serde::{Deserialize, Serialize};

use super::*;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "teams")]
struct Team;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "labels", primary_key = String)]
struct Label;

macro_rules! release {
    ($schema:ident, $bug:ident, $($attributes:tt)*) => {
        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "bugs")]
        #[allow(clippy::duplicated_attributes)]
        $($attributes)*
        struct $bug {
            votes: u32,
            #[references(Team, on_delete = cascade)]
            team: u64,
            #[references(Team)]
            payer: Option<u64>,
            #[references(Label, on_delete = clear)]
            labels: Vec<String>,
        }

        #[derive(Schema)]
        #[schema(name = "tracker", collections = [Team, Label, $bug])]
        struct $schema;
    };
}

release! {
    Shared, Bug,
    #[index(team, payer, votes)]
    #[index(team, votes, reduce = sum(votes))]
    #[index(desc(payer))]
    #[index(desc(each(labels)), votes)]
}

release! {
    Apart, OtherBug,
    #[index(team, votes, unique)]
    #[index(team, each(labels))]
    #[index(votes, team)]
    #[index(payer, where = |b| b.votes.gt(5))]
    #[index(each(lower(labels)))]
}

fn bug(id: u32, team: u64, payer: Option<u64>, labels: &[&str]) -> Operation {
    let labels = labels.iter().map(|label| (*label).to_owned()).collect();
    put(
        id.into(),
        &Bug {
            votes: 100 - id,
            team,
            payer,
            labels,
        },
    )
}

#[test]
fn the_shortest_index_with_all_references_is_used() {
    for (schematic, count, expected) in [
        (
            Shared::schematic(),
            4,
            ["by-team-and-votes", "by-payer", "by-labels-and-votes"],
        ),
        (
            Apart::schematic(),
            8,
            [
                "_references-team",
                "_references-payer",
                "_references-labels",
            ],
        ),
    ] {
        let schematic = schematic.unwrap();
        assert_eq!(schematic.views().count(), count);
        for (key, name) in schematic.foreign_keys().iter().zip(expected) {
            assert_eq!(key.index.name.to_string(), name);
            assert!(
                schematic
                    .view_by_name(&key.index)
                    .unwrap()
                    .update_policy()
                    .is_eager()
            );
        }
    }
}

#[test]
fn checks_and_actions_survive_a_release_and_its_rollback() {
    let folder = tempfile::tempdir().unwrap();
    let fill = |db: &Database| {
        for label in ["a", "ab", "b"] {
            Label.overwrite_into(&label.to_owned(), db).unwrap();
        }
        apply(db, (1..=3).map(|id| put(id, &Team))).unwrap();
        apply(
            db,
            [
                bug(1, 1, None, &[]),
                bug(2, 1, None, &["a"]),
                bug(3, 2, Some(3), &["a", "ab", "b"]),
            ],
        )
        .unwrap();
    };
    fill(&open::<Apart>(on_disk(&folder)));
    for release in [
        open::<Shared>,
        open::<Shared>,
        open::<Apart>,
        open::<Shared>,
    ] {
        let db = &release(on_disk(&folder));
        let restricted = apply(db, [delete::<Team>(3, db)]);
        assert!(matches!(restricted, Err(Error::DocumentReferenced(_))));
        for dangling in [
            bug(4, 9, None, &[]),
            bug(4, 1, Some(9), &[]),
            bug(3, 2, None, &["a", "aa", "b"]),
        ] {
            let refused = apply(db, [bug(5, 1, None, &["b"]), dangling]);
            assert!(matches!(refused, Err(Error::ReferenceNotFound(_))));
        }
        let of_team = Bug::find(db).filter(|b| b.team.eq(1)).require_index();
        assert_eq!(of_team.explain().unwrap().documents_read, 2);
        // Only the end state counts.
        apply(db, [bug(4, 9, None, &["x"]), bug(4, 1, None, &[])]).unwrap();

        // A change of another column is no new reference, which the cascade would spare.
        let mut voted = Bug::get(&1, db).unwrap().unwrap();
        voted.contents.votes = 0;
        let vote = Operation::update_serialized::<Bug>(voted.header, &voted.contents).unwrap();
        apply(db, [delete::<Team>(1, db), put(1, &Team), vote]).unwrap();
        assert_eq!(ids::<Bug>(db), [3]);

        Label::get(&"a".to_owned(), db)
            .unwrap()
            .unwrap()
            .delete(db)
            .unwrap();
        assert_eq!(
            Bug::get(&3, db).unwrap().unwrap().contents.labels,
            ["ab", "b"]
        );
        assert!(db.verify().unwrap().is_empty());
        fill(db);
    }
}

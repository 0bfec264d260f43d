//! Exact conditions on a field whose index is in lower case.

use bonsaidb_core::field::root;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Database;
use serde::{Deserialize, Serialize};

use super::fixture::{in_memory, work};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "users")]
#[index(lower(email), unique)]
#[index(lower(city))]
#[index(each(lower(tags)))]
struct User {
    email: String,
    city: Option<String>,
    tags: Vec<String>,
}

#[test]
fn an_exact_condition_reads_only_the_spellings_of_its_text() {
    let (db, u) = (
        &Database::open::<User>(in_memory()).unwrap(),
        root::<User>(),
    );
    let users = [
        ("Ann", Some("Gießen")),
        ("anna", Some("GIESSEN")),
        ("Bo", Some("Ulm")),
        ("Cy", None),
    ];
    let users = users.map(|(email, city)| User {
        email: email.into(),
        city: city.map(Into::into),
        tags: city.into_iter().map(Into::into).collect(),
    });
    User::push_all(users, db).unwrap();
    for (condition, entries, expected) in [
        (u.email.eq("Ann"), 1, &["Ann"][..]),
        (u.email.eq("ann"), 1, &[]),
        (
            u.email.is_in(["ANN", "Ann", "Bo", "anna"]),
            3,
            &["Ann", "anna", "Bo"],
        ),
        (u.email.starts_with("An"), 2, &["Ann"]),
        (u.city.eq("Gießen"), 2, &["Ann"]),
        (u.city.is_none(), 1, &["Cy"]),
        (u.tags.contains("GIESSEN"), 2, &["anna"]),
        (u.email.eq("cy") | u.city.eq("Ulm"), 2, &["Bo"]),
    ] {
        let query = User::find(db).filter(|_| condition).require_index();
        assert_eq!(work(&query.clone().explain().unwrap()).1, entries);
        assert_eq!(query.clone().count().unwrap(), expected.len() as u64);
        assert_eq!(query.select(|u| u.email).rows().unwrap(), expected);
    }
    // A closure reuses the plan of a lookup by a unique key.
    let found = db.transact(|tx| {
        let find = |email: &str| User::find(tx).filter(|u| u.email.eq(email)).documents();
        Ok::<_, bonsaidb_core::Error>([find("Ann")?.len(), find("ann")?.len(), find("Bo")?.len()])
    });
    assert_eq!(found.unwrap(), [1, 0, 1]);
}

//! After a careless change of a struct, its users get errors and not smaller results.

use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::fixture::{ANN, BOB, EVE, Issue, Role, Team, Tracker, fails, member, session};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "issues")]
struct OldIssue {
    team: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
struct OldMember {
    user: u64,
    team: u64,
}

#[derive(Schema)]
#[schema(name = "tracker", collections = [OldIssue, OldMember])]
struct Old;

fn old_folder(team: Option<u64>) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let old = Database::open::<Old>(StorageConfiguration::new(&folder)).unwrap();
    OldIssue { team }.insert_into(&1, &old).unwrap();
    OldMember { user: BOB, team: 1 }.push_into(&old).unwrap();
    folder
}

/// Returns the handles of Ann in team 1, of Bob whose membership is unreadable, and of Eve in team 2. Issue 1 is unreadable.
fn upgraded(team: Option<u64>) -> (TempDir, [Database; 3]) {
    let folder = old_folder(team);
    let db = Database::open::<Tracker>(StorageConfiguration::new(&folder)).unwrap();
    for (user, team) in [(ANN, 1), (EVE, 2)] {
        Team::default().insert_into(&team, &db).unwrap();
        member(user, team, Role::Owner).push_into(&db).unwrap();
    }
    let allowed = statements(db.schematic(), "default", Audience::Users);
    (
        folder,
        [ANN, BOB, EVE].map(|user| session(&db, user, allowed.clone().into())),
    )
}

#[test]
fn an_unreadable_document_fails_only_its_own_scope() {
    let (_folder, [ann, bob, eve]) = upgraded(Some(1));
    fails(Issue::get(&1, &ann), "title");
    fails(Issue::find(&ann).count(), "title");
    fails(Team::find(&bob).count(), "a membership");
    fails(Team::get(&1, &bob), "a membership");
    assert!(Issue::get(&1, &eve).unwrap().is_none());
    assert_eq!(Issue::find(&eve).count().unwrap(), 0);
}

#[test]
fn an_unreadable_scope_fails_all() {
    let (_folder, [ann, ..]) = upgraded(None);
    fails(Issue::get(&1, &ann), "the scope of a document");
    fails(Issue::find(&ann).count(), "the scope of a document");
    assert_eq!(Issue::find(&ann).skip_unreadable().count().unwrap(), 0);
}

/// A version that numbers its scopes differently.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "issues", previous = [Issue])]
#[access(scope = team, read = owner)]
struct NewIssue {
    team: u64,
}

impl From<Issue> for NewIssue {
    fn from(old: Issue) -> Self {
        Self { team: old.team + 1 }
    }
}

#[derive(Schema)]
#[schema(name = "tracker", collections = [NewIssue, OldMember])]
struct New;

#[test]
fn the_scope_of_another_version_grants_nothing() {
    let folder = old_folder(Some(ANN));
    let db = Database::open::<New>(StorageConfiguration::new(&folder)).unwrap();
    let allowed = statements(db.schematic(), "default", Audience::Users);
    fails(
        NewIssue::get(&1, &session(&db, ANN, allowed.into())),
        "the scope of a document",
    );
}

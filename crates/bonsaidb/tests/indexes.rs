//! Tests of the secondary indexes that `#[index(..)]` declares.

use std::collections::BTreeSet;

use bonsaidb::core::Error;
use bonsaidb::core::key::Key;
use bonsaidb::core::schema::view::ViewUpdatePolicy;
use bonsaidb::core::schema::{Collection, SerializedCollection, View, ViewSchema};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Key, Serialize, Deserialize)]
enum Status {
    Open,
    Closed,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(status)]
#[index(assignee, opened)]
#[index(each(labels))]
#[index(slug, unique)]
#[index(
    status,
    each(labels),
    name = by_state,
    reduce = (count, sum(hours), max(hours), last(title))
)]
struct Bug {
    title: String,
    slug: String,
    status: Status,
    assignee: Option<String>,
    opened: u32,
    hours: f32,
    labels: BTreeSet<String>,
}

fn bug(title: &str, status: Status, assignee: Option<&str>, hours: f32, labels: &[&str]) -> Bug {
    Bug {
        title: title.to_owned(),
        slug: title.to_lowercase(),
        status,
        assignee: assignee.map(str::to_owned),
        opened: 7,
        hours,
        labels: labels.iter().copied().map(str::to_owned).collect(),
    }
}

#[test]
fn indexes_are_queried_by_their_fields() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let db = Database::open::<Bug>(StorageConfiguration::new(folder.path()))?;
    bug("Leak", Status::Open, Some("ana"), 1.5, &["memory", "slow"]).push_into(&db)?;
    bug("Crash", Status::Open, None, 2.0, &["memory"]).push_into(&db)?;
    bug("Typo", Status::Closed, Some("ana"), 0.25, &[]).push_into(&db)?;

    assert_eq!(Bug::by_status(&db).with_key(&Status::Open).count()?, 2);
    let slow = Bug::by_labels(&db).with_key("slow").document()?;
    assert_eq!(slow.ok_or("a bug")?.contents.title, "Leak");
    let labelled = Bug::by_labels(&db).with_key_range("a".."n").documents()?;
    assert_eq!(labelled.len(), 2);
    let ana = Some("ana".to_owned());
    let range = (ana.clone(), 0)..(ana.clone(), 9);
    assert_eq!(
        Bug::by_assignee_and_opened(&db)
            .with_key_range(range)
            .count()?,
        2
    );
    assert_eq!(
        Bug::by_assignee_and_opened(&db)
            .with_first_field(&ana)
            .count()?,
        2
    );

    let memory = (Status::Open, "memory".to_owned());
    assert_eq!(Bug::by_state(&db).with_key(&memory).count()?, 2);
    let (count, hours, longest, last) = Bug::by_state(&db).with_key(&memory).reduce()?;
    assert_eq!((count.get(), hours.get()), (2, 3.5));
    assert_eq!(
        (longest.get(), last.into_inner()),
        (Some(&2.0), Some("Crash".to_owned()))
    );

    let again = bug("Leak", Status::Open, None, 0.0, &[]).push_into(&db);
    let refused = again.expect_err("the slug is taken");
    assert!(refused.error.is_unique_key_error::<BugBySlug, _>(&db));
    Ok(())
}

#[test]
fn names_policies_and_versions_follow_the_definition() {
    assert_eq!(
        BugByAssigneeAndOpened.name().as_ref(),
        "by-assignee-and-opened"
    );
    assert_eq!(BugByState.name().as_ref(), "by-state");
    assert_eq!(BugByStatus.update_policy(), ViewUpdatePolicy::Lazy);
    assert_eq!(BugBySlug.update_policy(), ViewUpdatePolicy::Unique);
    assert_ne!(BugByStatus.version(), BugByState.version());
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
#[index(team, reduce = (min(hours), max(hours), average(hours), first(hours), last(hours)))]
struct Task {
    team: u8,
    hours: Option<f64>,
}

#[test]
fn none_is_skipped_by_numeric_reductions_but_not_by_last() -> Result<(), Error> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Task>(StorageConfiguration::new(folder.path()))?;
    for hours in [Some(2.0), Some(4.0), None] {
        Task { team: 1, hours }.push_into(&db)?;
    }
    let (min, max, average, first, last) = Task::by_team(&db).reduce()?;
    assert_eq!((min.get(), max.get()), (Some(&2.0), Some(&4.0)));
    assert_eq!(average.get(), Some(3.0));
    assert_eq!((first.get(), last.get()), (Some(&Some(2.0)), Some(&None)));
    Ok(())
}

/// Two programs, of which the later one has the index over another field of the same type.
mod changed {
    use super::*;

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    #[index(nick, name = lookup)]
    pub struct Before {
        pub nick: String,
        pub email: String,
    }

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "people")]
    #[index(email, name = lookup)]
    pub struct After {
        pub nick: String,
        pub email: String,
    }
}

#[test]
fn an_index_over_another_field_is_rebuilt() -> Result<(), Error> {
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path());
    let db = Database::open::<changed::Before>(configuration())?;
    let [nick, email] = ["ana", "ana@example.com"].map(str::to_owned);
    changed::Before { nick, email }.push_into(&db)?;
    assert_eq!(changed::Before::lookup(&db).with_key("ana").count()?, 1);
    drop(db);
    let db = Database::open::<changed::After>(configuration())?;
    let found = changed::After::lookup(&db).with_key("ana@example.com");
    assert_eq!(found.count()?, 1);
    Ok(())
}

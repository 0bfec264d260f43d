//! An example of single-field, compound and multi-valued indexes: a bug tracker.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bugs")]
#[index(status)]
#[index(each(labels))]
#[index(assignee, priority)]
struct Bug {
    title: String,
    status: Status,
    assignee: String,
    priority: u8,
    labels: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, Key)]
enum Status {
    Open,
    Fixed,
}

fn report(db: &impl Connection, title: &str, assignee: &str, priority: u8, labels: &[&str]) {
    let bug = Bug {
        title: title.to_owned(),
        status: Status::Open,
        assignee: assignee.to_owned(),
        priority,
        labels: labels.iter().map(ToString::to_string).collect(),
    };
    bug.push_into(db).expect("bugs can always be reported");
}

fn main() -> Result<(), bonsaidb::core::Error> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let db = Database::open::<Bug>(StorageConfiguration::new(folder.path()))?;
    report(&db, "Crash on start", "ana", 1, &["crash"]);
    report(&db, "Slow search", "ana", 3, &["search", "speed"]);
    report(&db, "Typo in the menu", "ben", 3, &["text"]);
    report(&db, "Search forgets the last word", "ana", 2, &["search"]);

    println!("ana's next two:");
    for bug in Bug::find(&db)
        .filter(|b| b.assignee.eq("ana"))
        .order_by(|b| b.priority)
        .limit(2)
        .documents()?
    {
        println!("  {}. {}", bug.contents.priority, bug.contents.title);
    }

    Bug::find(&db)
        .filter(|b| b.labels.contains("search"))
        .update(|b| b.status.set(Status::Fixed))?;
    for (status, count) in Bug::find(&db).group_by(|b| b.status).count()? {
        println!("{status:?}: {count}");
    }
    let open = Bug::find(&db).filter(|b| b.status.eq(Status::Open));
    assert_eq!(open.count()?, 2);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

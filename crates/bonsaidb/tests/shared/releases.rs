//! Two releases of a program on one folder.

use bonsaidb::core::find::Find;
use bonsaidb::local::config::KeyValuePersistence;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use super::{Result, Task, fails_with, open, shared, task};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "errands")]
struct Errand {
    title: String,
    votes: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tasks")]
struct Colored {
    title: String,
    votes: u64,
    color: Option<u8>,
}

#[test]
fn a_new_collection_is_refused_while_the_older_release_owns_the_folder() -> Result {
    #[derive(Schema)]
    #[schema(name = "tasks", collections = [Task, Errand])]
    struct Newer;

    let folder = tempdir()?;
    let newer = || Database::open::<Newer>(shared(&folder));
    let (owner, guest, older) = (newer()?, newer()?, open(&folder)?);
    let mut count = Errand::find(&guest).watch_with(Find::count);
    assert_eq!(count.next().unwrap()?, 0);
    drop(owner);
    task("prune").push_into(&older)?;
    fails_with("lacks this program's collection", newer());
    fails_with("restart that process", Errand::find(&guest).count());
    fails_with("restart that process", count.next().unwrap());
    drop(older);
    assert_eq!(Errand::find(&guest).count()?, 0);
    assert_eq!(count.next().unwrap()?, 0);
    Ok(())
}

#[test]
fn a_new_step_is_refused_until_it_has_run() -> Result {
    #[derive(Schema)]
    #[schema(name = "tasks", collections = [Task], steps = steps)]
    struct Newer;
    fn steps(steps: &mut Steps) {
        steps.once("first", |tx| Ok(task("first").push_into(tx).map(drop)?));
    }

    let folder = tempdir()?;
    let (older, newer) = (open(&folder)?, || Database::open::<Newer>(shared(&folder)));
    fails_with("the step `first`", newer());
    drop(older);
    drop(newer()?);
    let _older = open(&folder)?;
    assert_eq!(Task::find(&newer()?).count()?, 1);
    Ok(())
}

#[test]
fn an_older_guest_is_told_the_new_name_of_its_collection() -> Result {
    #[derive(Schema)]
    #[schema(name = "tasks", collections = [Errand], steps = steps)]
    struct Newer;
    fn steps(steps: &mut Steps) {
        steps.rename_collection("rename", "tasks", Errand::collection_name());
    }

    let folder = tempdir()?;
    task("prune").push_into(&open(&folder)?)?;
    let _newer = Database::open::<Newer>(shared(&folder))?;
    fails_with("errands", open(&folder));
    Ok(())
}

#[test]
fn an_older_owner_keeps_the_field_of_a_newer_guest() -> Result {
    let folder = tempdir()?;
    let (older, newer) = (open(&folder)?, Database::open::<Colored>(shared(&folder))?);
    Colored {
        title: "prune".into(),
        votes: 0,
        color: Some(3),
    }
    .push_into(&newer)?;
    task("water").overwrite_into(&1, &older)?;
    Task::find(&older).update(|t| t.votes.set(2_u64))?;
    assert_eq!(Colored::get(&1, &newer)?.unwrap().contents.color, Some(3));
    Ok(())
}

#[test]
fn a_filter_on_a_field_that_the_owner_lacks_names_the_owner() -> Result {
    let folder = tempdir()?;
    let (_older, newer) = (open(&folder)?, Database::open::<Colored>(shared(&folder))?);
    fails_with(
        &format!("process {}", std::process::id()),
        Colored::find(&newer)
            .filter(|t| t.color.eq(Some(3)))
            .count(),
    );
    Ok(())
}

#[test]
fn an_owner_is_not_told_to_restart_itself() -> Result {
    #[derive(Debug, Default, Serialize, Deserialize, Collection)]
    #[collection(name = "tasks")]
    struct Newer {
        #[serde(alias = "title")]
        name: String,
        votes: u64,
    }

    let folder = tempdir()?;
    task("prune").push_into(&open(&folder)?)?;
    Newer::default().push_into(&Database::open::<Newer>(shared(&folder))?)?;
    let (owner, guest) = (open(&folder)?, open(&folder)?);
    fails_with("is owned by", Task::get(&2, &guest));
    let error = Task::get(&2, &owner).unwrap_err().to_string();
    assert!(error.contains("has another name"), "{error}");
    assert!(!error.contains("is owned by"), "{error}");
    Ok(())
}

#[test]
fn a_computed_default_needs_an_owner_that_fills_it() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tasks")]
    struct Newer {
        title: String,
        votes: u64,
        #[serde(default = "random")]
        code: u64,
    }
    fn random() -> u64 {
        std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), ())
    }

    let folder = tempdir()?;
    let older = open(&folder)?;
    task("prune").push_into(&older)?;
    let newer = Database::open::<Newer>(shared(&folder))?;
    let code = || Newer::get(&1, &newer).map(|task| task.unwrap().contents.code);
    fails_with("differs at each read", code());
    drop(older);
    assert_eq!(code()?, code()?);
    Ok(())
}

#[test]
fn a_rename_without_an_alias_is_refused_in_a_guest_too() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tasks")]
    struct Newer {
        #[serde(default)]
        name: String,
        votes: u64,
    }

    let folder = tempdir()?;
    task("prune").push_into(&open(&folder)?)?;
    let read = || anyhow::Ok(Newer::get(&1, &Database::open::<Newer>(shared(&folder))?)?);
    fails_with("alias", read());
    let _older = open(&folder)?;
    fails_with("another name", read());
    Ok(())
}

#[test]
fn another_type_of_id_is_refused_in_a_guest_too() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "tasks", primary_key = String)]
    struct Newer {
        title: String,
        votes: u64,
    }

    let folder = tempdir()?;
    task("prune").push_into(&open(&folder)?)?;
    let write = || {
        let db = Database::open::<Newer>(shared(&folder))?;
        anyhow::Ok(
            Newer {
                title: "water".into(),
                votes: 0,
            }
            .insert_into("abcdefgh", &db)?,
        )
    };
    assert!(write().is_err(), "alone");
    let _older = open(&folder)?;
    assert!(write().is_err(), "as a guest");
    Ok(())
}

#[test]
fn another_language_of_a_search_needs_a_new_owner() -> Result {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[search(text)]
    struct Older {
        text: String,
    }
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "notes")]
    #[search(text, language = english)]
    struct Newer {
        text: String,
    }

    let folder = tempdir()?;
    let _older = Database::open::<Older>(shared(&folder))?;
    fails_with("search in `text`", Database::open::<Newer>(shared(&folder)));
    Ok(())
}

#[test]
fn an_owner_that_could_lose_keys_serves_only_guests_that_accept_it() -> Result {
    let folder = tempdir()?;
    let lazy = || {
        Database::open::<Task>(shared(&folder).key_value_persistence(KeyValuePersistence::lazy([])))
    };
    let _both = (lazy()?, lazy()?);
    fails_with("key_value_persistence", open(&folder));
    Ok(())
}

#[test]
fn a_guest_needs_the_history_and_not_the_option() -> Result {
    let folder = tempdir()?;
    let keeping = || Database::open::<Task>(shared(&folder).keep_history(true));
    let owner = open(&folder)?;
    fails_with("keep_history", keeping());
    drop(owner);

    drop(keeping()?);
    let _owner = open(&folder)?;
    keeping()?;
    Ok(())
}

/// `with_validators` panicked in a guest.
#[test]
fn a_guest_can_ask_for_the_validators_of_the_owner() -> Result {
    use bonsaidb::{access::Write, core::Error};

    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "scores", validate = validate)]
    #[access(scope = user, read = owner, write = owner)]
    struct Score {
        user: u64,
    }

    fn validate(
        new: &mut Score,
        _: Option<&Score>,
        _: &mut Write<'_>,
    ) -> std::result::Result<(), Error> {
        if new.user == 0 {
            return Err(Error::refused("user", "is nobody"));
        }
        Ok(())
    }

    let folder = tempdir()?;
    let owner = Database::open::<Score>(shared(&folder))?;
    let guest = Database::open::<Score>(shared(&folder))?;
    // The second round follows a takeover.
    for _owner in [Some(owner), None] {
        let checked = guest.with_validators();
        Score { user: 0 }.push_into(&guest)?;
        Score { user: 1 }.push_into(&checked)?;
        fails_with("is nobody", Score { user: 0 }.push_into(&checked));
    }
    Ok(())
}

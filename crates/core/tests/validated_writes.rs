//! The documents that typed writes return when a validator changes their contents.

use bonsaidb_core::access::Write;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, DocumentAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{Collection, NamedCollection, SerializedCollection};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "tags", validate = Self::validate)]
#[index(name)]
struct Tag {
    name: String,
}

impl Tag {
    fn validate(&mut self, _: Option<&Self>, _: &mut Write<'_>) -> Result<()> {
        if self.name.is_empty() {
            return Err(Error::refused("name", "must not be empty"));
        }
        self.name.make_ascii_lowercase();
        Ok(())
    }
}

impl NamedCollection for Tag {
    type ByNameView = TagByName;
}

fn tag(name: &str) -> Tag {
    Tag { name: name.into() }
}

#[test]
fn each_typed_write_returns_the_stored_document() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Tag>(StorageConfiguration::new(folder.path()))?;
    let db = db
        .with_effective_permissions(Permissions::allow_all())
        .unwrap();
    let mut written = vec![
        tag("A").insert_into(&1, &db)?,
        tag("A").overwrite_into(&2, &db)?,
        tag("A").push_into(&db)?,
    ];
    written.extend(Tag::push_all(
        ["b", "c", "A", "a"].repeat(100).into_iter().map(tag),
        &db,
    )?);
    written.extend(Tag::push_all_non_atomic([tag("A")], &db)?);
    written.extend(Tag::entry("d", &db).or_insert_with(|| tag("D")).execute()?);
    written[3].modify(&db, |tag| tag.contents.name.push('B'))?;
    // The validator undoes this change, so there is no new revision.
    written[4].contents = tag("C");
    written[4].update(&db)?;

    assert_eq!(written[3].contents, tag("bb"));
    assert_eq!(written, Tag::all(&db).query()?);
    Ok(())
}

#[test]
fn changed_contents_that_cannot_be_read_conflict() -> Result<()> {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<Tag>(StorageConfiguration::new(folder.path()))?;
    let insert = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Insert));
    let writer = db
        .with_effective_permissions(Statement::for_any().allowing(&insert).into())
        .unwrap();

    let mut changed = tag("A").push_into(&writer)?;
    assert_eq!(changed.contents, tag("A"));
    assert!(matches!(
        changed.update(&db),
        Err(Error::DocumentConflict(..))
    ));
    tag("a").push_into(&writer)?.update(&db)
}

//! [`Steps`]: the list in which a schema declares its steps.

use std::sync::Arc;

use super::Tx;
use super::lent::Read;
use crate::catalog::steps::{Step, StepAction};
use crate::typed::connection::HasSchema;
use crate::typed::document::{CollectionDocument, OwnedDocument};
use crate::typed::schema::natural_id::serialize_for;
use crate::typed::schema::{CollectionName, Qualified, Schematic, SerializedCollection};

/// The result of a step's closure. `?` converts any error, and `Err("text".into())` makes one.
pub type StepResult<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The closure of [`Steps::each`]. It returns the new contents, if they differ.
pub(super) struct EachBody(pub Box<ChangeDocument>);
/// The closure of [`Steps::once`].
pub(super) struct OnceBody(pub Box<ChangeDatabase>);

type ChangeDocument =
    dyn Fn(&OwnedDocument, &mut Tx<'_>) -> StepResult<Option<Vec<u8>>> + Send + Sync;
type ChangeDatabase = dyn Fn(&mut Tx<'_>) -> StepResult + Send + Sync;

/// The named changes of data that run once in each database of a schema.
///
/// ```
/// # fn main() -> Result<(), bonsaidb_local::Error> {
/// # let folder = tempfile::tempdir()?;
/// use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
/// use bonsaidb_core::transaction::Steps;
/// # use bonsaidb_local::Database;
/// # use bonsaidb_local::config::{Builder, StorageConfiguration};
/// # use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Serialize, Deserialize, Collection)]
/// #[collection(name = "notes")]
/// struct Note {
///     text: String,
/// }
///
/// #[derive(Schema)]
/// #[schema(name = "office", collections = [Note], steps = steps)]
/// struct Office;
///
/// fn steps(steps: &mut Steps) {
///     steps.rename_collection("memos-to-notes", "memos", Note::collection_name());
///     steps.once("welcome", |tx| {
///         Note { text: " Welcome! ".to_owned() }.push_into(tx)?;
///         Ok(())
///     });
///     steps.each::<Note>("trim", |note, _tx| {
///         note.contents.text = note.contents.text.trim().to_owned();
///         Ok(())
///     });
/// }
///
/// let db = Database::open::<Office>(StorageConfiguration::new(folder.path()))?;
/// assert_eq!(Note::all(&db).query()?[0].contents.text, "Welcome!");
/// # Ok(())
/// # }
/// ```
///
/// Steps run in order before a database opens, also a new or a restored one. The database records them by name, so a step
/// keeps its name for ever. A cluster keeps serving, and its leader runs a step when all nodes declare it.
///
/// A closure may be called again, and commits once. So it should have no other effects. Like other code without a session, it passes
/// neither access rules nor validators. Nothing expires for it: it also sees the expired documents that are not deleted yet.
///
/// An error or a panic fails the opening with [`Error::StepFailed`](crate::Error::StepFailed). The next opening resumes.
///
/// # Clusters
///
/// `wait_for_steps()` returns when the leader has run the steps.
#[derive(Debug)]
pub struct Steps(Vec<Step>);

impl Steps {
    /// Adds the steps that `declare` lists to a schema, as `#[schema(steps = declare)]` does.
    pub fn define(schema: &mut Schematic, declare: fn(&mut Self)) {
        let mut steps = Self(Vec::new());
        declare(&mut steps);
        schema.steps.extend(steps.0);
    }

    /// Calls `change` for each document of `C` in the order of their ids, and stores what it changes.
    ///
    /// The documents are processed in batches. Each is one transaction, which also records the position. The documents that the
    /// step inserts are not visited. With shards, the transaction reaches only the documents of one shard, by their ids.
    ///
    /// A value that equals the field's default is no change, and is not stored. So run
    /// [`migrate`](SerializedCollection::migrate) before a release drops a default or an alias. That also records that no document
    /// has an earlier type.
    #[rustfmt::skip] // It would join the bounds in one overlong line.
    pub fn each<C: SerializedCollection>(
        &mut self,
        name: &str,
        change: impl Fn(&mut CollectionDocument<C>, &mut Tx<'_>) -> StepResult
            + Send + Sync + 'static,
    ) {
        let body = EachBody(Box::new(move |stored, tx| {
            let mut document = CollectionDocument::<C>::try_from(stored)?;
            // The stored bytes may differ without a change, as those of a hash map or of a previous version do.
            let before = C::serialize(&document.contents)?;
            change(&mut document, tx)?;
            let after = serialize_for::<C>(&stored.header.id, &document.contents)?;
            if after == before || before[..] == stored.contents[..] {
                return Ok((after != before).then_some(after));
            }
            let round_trip = |contents: &[u8]| C::serialize(&C::deserialize(contents)?);
            let read = Read::new(tx.schematic(), &C::collection_name(), before, round_trip);
            Ok(Some(read.keep(&stored.contents, after)))
        }));
        self.add(name, StepAction::Each(C::collection_name(), Arc::new(body)));
    }

    /// Calls `change` in one transaction, which also records the step. A database with shards cannot have such a step.
    pub fn once(
        &mut self,
        name: &str,
        change: impl Fn(&mut Tx<'_>) -> StepResult + Send + Sync + 'static,
    ) {
        self.add(name, StepAction::Once(Arc::new(OnceBody(Box::new(change)))));
    }

    /// Gives the collection `former` the name `new`, atomically and without copying its documents.
    ///
    /// Ids, revisions, references and attachments stay, and its indexes are built again. The schema lists only the new collection.
    /// Renames run before all other steps, which name the new type. The step fails if both collections have documents.
    /// After you have emptied one of them, no point-in-time restore reaches an earlier state that is not backed up yet.
    ///
    /// Afterwards, a program that names `former` gets [`Error::CollectionRenamed`](crate::Error::CollectionRenamed).
    pub fn rename_collection(&mut self, name: &str, former: impl FormerName, new: CollectionName) {
        self.add(name, StepAction::Rename(former.qualify(&new), new));
    }

    fn add(&mut self, name: &str, action: StepAction) {
        let name = name.to_owned();
        self.0.push(Step { name, action });
    }
}

/// The former name of a collection: a [`CollectionName`], or a text if the authority is the same.
pub trait FormerName {
    /// Returns the name with its authority.
    fn qualify(self, new: &CollectionName) -> CollectionName;
}

impl FormerName for &str {
    fn qualify(self, new: &CollectionName) -> CollectionName {
        CollectionName::new(new.authority.clone(), self.to_owned())
    }
}

impl FormerName for CollectionName {
    fn qualify(self, _: &CollectionName) -> CollectionName {
        self
    }
}

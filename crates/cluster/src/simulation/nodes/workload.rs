//! The requests of simulated clients.
//!
//! Each database is a ledger. A write appends its unique number, the *mark*, and stores it in the *head* document too.
//! A read returns the head. So the final ledger gives the order of all writes, and the position of each read.

use std::time::Duration;

use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::connection::{
    AsyncStorageConnection, IdentityReference, ReadLevel, StorageConnection,
};
use bonsaidb_core::document::Header;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::request::RequestContext;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::{AsyncTransact, AsyncTx, Operation, OperationResult, Transaction};
use bonsaidb_core::{Error, Result};
use bonsaidb_local::{AsyncDatabase, AsyncStorage, Storage};
use serde::{Deserialize, Serialize};

/// The database on all nodes.
pub(super) const EVERYWHERE: &str = "everywhere";
/// The database that the operator moves.
pub(super) const PLACED: &str = "placed";
pub(super) const DATABASES: [&str; 2] = [EVERYWHERE, PLACED];
/// The number of users. Each has all permissions, until they are revoked.
pub(super) const USERS: usize = 24;
const GROUP: &str = "staff";

#[derive(Debug, Schema)]
#[schema(name = "ledger", collections = [Head, Entry, Ticket, Seat])]
pub(super) struct Ledger;

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "head")]
#[index(mark)]
struct Head {
    mark: usize,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "entries")]
struct Entry {
    mark: usize,
}

/// A collection that is empty until a scenario tests its ids.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tickets", primary_key = u32)]
pub(super) struct Ticket;

/// Its ids are too few to be divided among leaders.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "seats", primary_key = u8)]
pub(super) struct Seat;

/// A state of the head: its mark and its header.
pub(super) type Version = (usize, Header);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Append,
    /// A compare-and-set: appends if the head still has this version.
    AppendTo(Version),
    /// Appends in a closure, which pauses for this long after its reads.
    AppendInClosure(Duration),
    Read,
    /// Reads twice in a closure, with this pause between.
    ReadInClosure(Duration),
    /// The same, in `transact_read_only`.
    ReadSnapshot(Duration),
    /// Reads through a lazy index, which each node updates on demand.
    Query,
    /// Reads with the permissions of a user.
    ReadAs(usize),
    Revoke(usize),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub mark: usize,
    pub database: &'static str,
    pub action: Action,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The head after the request, unless the ledger is empty.
    Head(Option<Version>),
    Conflict,
    Denied,
    Revoked,
}

impl Request {
    pub fn is_append(&self) -> bool {
        matches!(
            self.action,
            Action::Append | Action::AppendTo(_) | Action::AppendInClosure(_)
        )
    }

    /// Makes one attempt. After an error, the outcome is unknown.
    pub async fn execute(self, storage: AsyncStorage, context: RequestContext) -> Result<Outcome> {
        match self.try_execute(&storage, context).await {
            // A node that is behind may lack the head.
            Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) => Ok(Outcome::Conflict),
            Err(Error::PermissionDenied(_)) => Ok(Outcome::Denied),
            Err(lost @ (Error::TransactionConflict { .. } | Error::Expired(_))) => {
                Err(Error::unavailable(lost.to_string()))
            }
            outcome => outcome,
        }
    }

    async fn try_execute(
        &self,
        storage: &AsyncStorage,
        context: RequestContext,
    ) -> Result<Outcome> {
        let mark = self.mark;
        let set_head = match &self.action {
            Action::Append => Operation::overwrite_serialized::<Head, _>(&0, &Head { mark })?,
            Action::AppendTo((_, header)) => {
                Operation::update_serialized::<Head>(header.clone().try_into()?, &Head { mark })?
            }
            Action::AppendInClosure(pause) | Action::ReadInClosure(pause) => {
                let (pause, mark) = (*pause, self.is_append().then_some(mark));
                let database = open(storage, self.database).await?;
                let closure = database.transact(async move |tx| in_closure(tx, pause, mark).await);
                return Box::pin(closure).await;
            }
            Action::ReadSnapshot(pause) => {
                let (pause, database) = (*pause, open(storage, self.database).await?);
                let closure =
                    database.transact_read_only(async move |tx| in_closure(tx, pause, None).await);
                return Box::pin(closure).await;
            }
            Action::Read => return self.read(storage).await,
            Action::Query => {
                let mut heads = Head::by_mark_async(&open(storage, self.database).await?)
                    .query()
                    .await?;
                assert!(heads.len() <= 1, "8: the index has {heads:?}");
                return Ok(Outcome::Head(
                    heads
                        .pop()
                        .map(|head| (head.key, head.source.try_into().unwrap())),
                ));
            }
            Action::ReadAs(user) => {
                let user = IdentityReference::user(user_name(*user))?;
                return self.read(&storage.assume_identity(user).await?).await;
            }
            Action::Revoke(user) => {
                storage
                    .remove_permission_group_from_user(user_name(*user), GROUP)
                    .await?;
                return Ok(Outcome::Revoked);
            }
        };
        let database = open(storage, self.database).await?.with_context(context);
        let transaction =
            Transaction::from(set_head).with(Operation::push_serialized::<Entry>(&Entry { mark })?);
        match transaction.apply_async(&database).await?.swap_remove(0) {
            OperationResult::DocumentUpdated { header, .. } => {
                Ok(Outcome::Head(Some((mark, header))))
            }
            other => panic!("{self:?} has returned {other:?}"),
        }
    }

    async fn read(&self, storage: &AsyncStorage) -> Result<Outcome> {
        let head = Head::get_async(&0, &open(storage, self.database).await?).await?;
        Ok(Outcome::Head(head.map(|head| {
            (head.contents.mark, head.header.try_into().unwrap())
        })))
    }
}

/// Reads the head, pauses, appends the mark if there is one, and reads the head again.
async fn in_closure(tx: &AsyncTx<'_>, pause: Duration, mark: Option<usize>) -> Result<Outcome> {
    // The seed does not determine the pauses before later attempts.
    if tx.attempt() > 4 {
        return Err(Error::unavailable("the closure has given up"));
    }
    let before = read_in_each_way(tx).await?;
    tokio::time::sleep(pause).await;
    if let Some(mark) = mark {
        Head { mark }.overwrite_into_async(&0, tx).await?;
        Entry { mark }.push_into_async(tx).await?;
    }
    let after = read_in_each_way(tx).await?;
    assert_eq!(
        after.as_ref().map(|head| head.0),
        mark.or(before.map(|head| head.0)),
        "14: the snapshot has changed"
    );
    Ok(Outcome::Head(after))
}

/// Returns the head, which must agree with its lazy index and with the entries.
async fn read_in_each_way(tx: &AsyncTx<'_>) -> Result<Option<Version>> {
    let length = Entry::find_async(tx).count().await?;
    let Some(head) = Head::get_async(&0, tx).await? else {
        assert_eq!(length, 0, "14: there are entries without a head");
        return Ok(None);
    };
    let mark = head.contents.mark;
    let indexed = Head::find_async(tx).filter(|head| head.mark.eq(mark));
    assert_eq!(
        (indexed.count().await?, length),
        (1, u64::from(head.header.revision.id) + 1),
        "14: the reads of a closure differ"
    );
    Ok(Some((mark, head.header.try_into().unwrap())))
}

/// Returns the marks of a ledger, in order.
pub(super) async fn read_ledger(storage: AsyncStorage, database: &str) -> Result<Vec<usize>> {
    let entries = Entry::all_async(&open(&storage, database).await?)
        .query()
        .await?;
    Ok(entries.iter().map(|entry| entry.contents.mark).collect())
}

/// Ends the attempts that other nodes have begun here.
pub(super) async fn end_attempts(storage: AsyncStorage) {
    for name in DATABASES {
        if let Ok(database) = storage.database::<Ledger>(name).await {
            database.as_blocking().access().engine.writer.close();
        }
    }
}

async fn open(storage: &AsyncStorage, name: &str) -> Result<AsyncDatabase> {
    Ok(storage
        .database::<Ledger>(name)
        .await?
        .with_read_level(ReadLevel::Current))
}

pub(super) fn create_users(storage: &Storage) -> Result<()> {
    let group =
        PermissionGroup::named(GROUP).with_group_ids([Statement::allow_all_for_any_resource()]);
    let group = group.push_into(&storage.admin())?.header.id;
    let users = (0..USERS).map(|number| {
        let mut user = User::default_with_username(user_name(number));
        user.groups.push(group);
        user
    });
    User::push_all(users, &storage.admin()).map(drop)
}

fn user_name(number: usize) -> String {
    format!("user-{number}")
}

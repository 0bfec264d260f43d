//! Eight releases of a program that keeps tickets, and three with a mistake.
//!
//! In all of them a user writes their own tickets, anyone reads the open ones, and comments follow their ticket.
//!
//! | release | change |
//! |---|---|
//! | 1 | the optional fields `color`, `floor` in the variants of `address`, and `author` in the list `notes` |
//! | 2 | a new status and another order of them, two merged priorities, and a wider price |
//! | 3 | `tel` becomes `phone`, with an alias |
//! | 4 | `public_id`, with a generated default |
//! | 5 | `until`, which expires; `color` is removed, and `label` is new |
//! | 6 | version 2, with prices in cents |
//! | 7 | steps: the teams become groups, each ticket gets a rank, and each group a mark |

use std::cell::Cell;
use std::collections::HashMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

use bonsaidb::access::{self, Audience};
use bonsaidb::client::{BlockingClient, BlockingRemoteDatabase};
use bonsaidb::core::Error;
use bonsaidb::core::document::CollectionHeader;
use bonsaidb::core::find::LiveQuery;
use bonsaidb::core::transaction::Transaction;
use bonsaidb::core::uuid::Uuid;
use bonsaidb::prelude::*;
use bonsaidb::transfer::export::Export;
use bonsaidb::transfer::import::{Import, SqliteFile};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::calls::{Answer, Call, Edit, PAGE_LENGTH};
use super::parts::{self, in_hours, in_minutes};

pub const DATABASE: &str = "support";
/// The number of teams, for which a step needs two batches. Only the first few have tickets.
pub const TEAMS: u64 = 70;
pub const BUSY_TEAMS: u64 = 6;

thread_local! {
    /// Whether the step `mark` fails at the last team.
    pub static STEP_FAILS: Cell<bool> = const { Cell::new(false) };
}

type Headers = Vec<CollectionHeader<u64>>;
type Tickets = Vec<(u64, Json)>;

/// The code of one release.
pub struct Release {
    pub configure: fn(StorageConfiguration) -> StorageConfiguration,
    /// Opens the database, and creates it with its teams if it is missing.
    pub open: fn(&Storage) -> Result<Database, Error>,
    pub handle: fn(&Storage) -> Result<Database, Error>,
    pub connect: fn(&BlockingClient) -> BlockingRemoteDatabase,
    pub call_embedded: fn(&Database, &Call) -> Result<Answer, Error>,
    pub call_remote: fn(&BlockingRemoteDatabase, &Call) -> Result<Answer, Error>,
    pub team_names: fn(&Database) -> Result<Vec<String>, Error>,
    /// Follows the ids of the open tickets.
    pub watch: fn(&BlockingRemoteDatabase) -> LiveQuery<'_, Vec<u64>>,
    /// Exports to a file, imports that into a new database, and returns its tickets.
    pub export_and_import: fn(&Database, &Path) -> anyhow::Result<Tickets>,
}

pub const RELEASES: [Release; 8] = [
    r0::RELEASE,
    r1::RELEASE,
    r2::RELEASE,
    r3::RELEASE,
    r4::RELEASE,
    r5::RELEASE,
    r6::RELEASE,
    r7::RELEASE,
];

fn parse<T: DeserializeOwned>(json: &Json) -> T {
    serde_json::from_value(json.clone()).unwrap()
}

fn missing() -> Error {
    Error::other("life", "the document is missing")
}

fn ids(headers: &[CollectionHeader<u64>]) -> Vec<u64> {
    headers.iter().map(|header| header.id).collect()
}

macro_rules! types {
    (
        teams: $teams:literal, parts: $parts:ident, price: $price:ty, spent: $with:tt,
        options: [$($option:tt)*], schema: [$($schema:tt)*],
        fields: { $($field:tt)* }
    ) => {
        use super::parts::$parts::{Address, Note, Priority, Status};

        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = $teams)]
        #[access(read = anyone)]
        pub struct Team { pub name: String }

        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "tickets", $($option)*)]
        #[index(code, unique)]
        #[index(status)]
        #[index(price, where = |t| t.status.eq(Status::Open))]
        #[index(title, where = |t| t.priority.eq(Priority::Normal))]
        #[search(title)]
        #[access(scope = user, read = owner | anyone.when(status == Status::Open), write = owner)]
        pub struct Ticket {
            pub code: String,
            pub title: String,
            pub status: Status,
            pub priority: Priority,
            pub price: $price,
            #[serde(with = $with)]
            pub spent: Duration,
            #[references(on_delete = cascade)]
            pub team: Ref<Team>,
            pub user: u64,
            pub votes: HashMap<String, u32>,
            pub notes: Vec<Note>,
            pub address: Address,
            $($field)*
        }

        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "comments")]
        #[access(read = parent(ticket) | user(author))]
        #[access(create = user(author), delete = user(author) | parent(ticket))]
        pub struct Comment {
            #[references(on_delete = cascade)]
            pub ticket: Ref<Ticket>,
            pub author: u64,
        }

        #[derive(Debug, Schema)]
        #[schema(name = "support", collections = [Team, Ticket, Comment], $($schema)*)]
        pub struct Support;

        pub fn configure(configuration: StorageConfiguration) -> StorageConfiguration {
            let schematic = Support::schematic().unwrap();
            let users = access::statements(&schematic, DATABASE, Audience::Users);
            configuration.authenticated_permissions(users).with_schema::<Support>().unwrap()
        }

        pub fn open(storage: &Storage) -> Result<Database, Error> {
            let db = storage.create_database::<Support>(DATABASE, true)?;
            let missing = Team::all(&db).count()?..TEAMS;
            if !missing.is_empty() {
                Team::push_all(missing.map(|n| Team { name: n.to_string() }), &db)?;
            }
            Ok(db)
        }
    };
}

macro_rules! program {
    ($price:ty, $phone:ident) => {
        pub const RELEASE: Release = Release {
            configure,
            open,
            handle: |storage| storage.database::<Support>(DATABASE),
            connect: |client| client.database::<Support>(DATABASE).unwrap(),
            call_embedded: call,
            call_remote: call,
            team_names: |db| {
                let teams = Team::all(db).query()?.into_iter();
                Ok(teams.map(|team| team.contents.name).collect())
            },
            watch: |db| {
                let open = Ticket::find(db).filter(|t| t.status.eq(Status::Open));
                open.watch_with(|open| Ok(ids(&open.order_by(|t| t.id()).headers()?)))
            },
            export_and_import,
        };

        fn change(ticket: &mut Ticket, edit: &Edit) {
            match edit {
                Edit::Title(title) => ticket.title.clone_from(title),
                _ if ticket.notes.is_empty() => {}
                Edit::RewordNote(text) => ticket.notes[0].text.clone_from(text),
                Edit::RemoveNote => _ = ticket.notes.remove(0),
            }
        }

        fn call(db: &impl Connection, call: &Call) -> Result<Answer, Error> {
            let status = |name: &str| parse::<Status>(&json!(name));
            let price = |price: &u32| <$price>::from(*price);
            let read = |id| Ticket::get(id, db)?.ok_or_else(missing);
            let (all, done) = (Ticket::find(db), |()| Answer::Done);
            match call {
                Call::Get(id) => Ticket::get(id, db)
                    .map(|one| Answer::Ticket(one.map(|one| json!(one.contents)))),
                Call::Insert(id, ticket) => {
                    parse::<Ticket>(ticket).insert_into(id, db)?;
                    Ok(Answer::Done)
                }
                Call::Push(_, ticket) => {
                    let pushed = parse::<Ticket>(ticket).push_into(db)?;
                    Ok(Answer::Number(pushed.header.id))
                }
                Call::Overwrite(id, ticket) => {
                    parse::<Ticket>(ticket).overwrite_into(id, db)?;
                    Ok(Answer::Done)
                }
                Call::Update(id, edit) => {
                    let mut ticket = read(id)?;
                    change(&mut ticket.contents, edit);
                    ticket.update(db).map(done)
                }
                Call::UpdateInTransaction(id, edit) => {
                    let (mut ticket, mut tx) = (read(id)?, Transaction::new());
                    change(&mut ticket.contents, edit);
                    ticket.update_in_transaction(&mut tx)?;
                    tx.apply(db).map(|_| Answer::Done)
                }
                Call::UpdateInClosure(id, edit) => db
                    .transact(|tx| tx.get_mut::<Ticket>(id).map(|one| change(one, edit)))
                    .map(done),
                Call::Delete(id) => read(id)?.delete(db).map(done),
                Call::SetTitle(id, title) => {
                    Ticket::update_fields(id, db, |t| t.title.set(title.clone()))
                        .map(|one| Answer::Ticket(Some(json!(one.contents))))
                }
                Call::AddNote(id, note) => {
                    Ticket::update_fields(id, db, |t| t.notes.push(parse::<Note>(note)))
                        .map(|_| Answer::Done)
                }
                Call::SetPhone(id, number) => {
                    Ticket::update_fields(id, db, |t| t.$phone.set(Some(*number)))
                        .map(|_| Answer::Done)
                }
                Call::Raise(name, by) => all
                    .filter(|t| t.status.eq(status(name)))
                    .update(|t| t.price.increment(price(by)))
                    .map(Answer::Number),
                Call::RaiseInClosure(name, by) => db
                    .transact(|tx| {
                        let some = Ticket::find(tx).filter(|t| t.status.eq(status(name)));
                        some.update(|t| t.price.increment(price(by)))
                    })
                    .map(Answer::Number),
                Call::DeleteByKey(name) => {
                    let key = status(name);
                    Ticket::by_status(db)
                        .with_key(&key)
                        .delete_docs()
                        .map(Answer::Number)
                }
                Call::DeleteDearerThan(limit) => all
                    .filter(|t| t.price.gt(price(limit)))
                    .delete()
                    .map(Answer::Number),
                Call::ReplaceTeam(id) => {
                    let team = Team::get(id, db)?.unwrap();
                    team.delete(db)?;
                    team.contents.insert_into(id, db).unwrap();
                    Ok(Answer::Done)
                }
                Call::Migrate => Ok(Answer::Migrated(Ticket::migrate(db).run()?.unknown_fields)),
                _ => write_without_read(db, call),
            }
        }

        fn write_without_read(db: &impl Connection, call: &Call) -> Result<Answer, Error> {
            let deleted = |was_found: bool| was_found.then_some(Answer::Done).ok_or_else(missing);
            match call {
                Call::UpsertNew(.., way)
                | Call::InsertMissing(.., way)
                | Call::Upsert(.., way)
                | Call::GetOrInsert(.., way) => {
                    let (answer, is_new) = if way.is_in_closure {
                        db.transact(|tx| upsert(tx, call))?
                    } else {
                        upsert(db, call)?
                    };
                    assert_eq!(is_new, call.id().is_none());
                    Ok(answer)
                }
                Call::DeleteById(id) => deleted(Ticket::delete(id, db)?),
                Call::DeleteComment(id) => deleted(Comment::delete(id, db)?),
                Call::Comment(id, comment) => {
                    parse::<Comment>(&json!(comment)).insert_into(id, db)?;
                    Ok(Answer::Done)
                }
                _ => query(db, call),
            }
        }

        /// Also returns whether it has inserted.
        fn upsert(db: &impl Connection, call: &Call) -> Result<(Answer, bool), Error> {
            let (id, ticket, way, replaces, is_new) = match call {
                Call::UpsertNew(id, ticket, way) => (id, ticket, way, true, true),
                Call::InsertMissing(id, ticket, way) => (id, ticket, way, false, true),
                Call::Upsert(id, ticket, way) => (id, ticket, way, true, false),
                Call::GetOrInsert(id, ticket, way) => (id, ticket, way, false, false),
                _ => unreachable!("{call:?} is no upsert"),
            };
            let upsert = if replaces {
                Ticket::upsert(db)
            } else {
                Ticket::get_or_insert(db)
            };
            let result = if way.is_by_code {
                upsert.by(|t| t.code).one(parse(ticket))?
            } else {
                upsert.by_id(id).one(parse(ticket))?
            };
            let answer = if replaces || is_new {
                Answer::Number(result.document.header.id)
            } else {
                Answer::Ticket(Some(json!(result.document.contents)))
            };
            Ok((answer, result.is_new))
        }

        fn query(db: &impl Connection, call: &Call) -> Result<Answer, Error> {
            let all = Ticket::find(db);
            let found = |headers: Vec<_>| Answer::Ids(ids(&headers));
            match call {
                Call::FindByCode(code) => {
                    all.filter(|t| t.code.eq(code.clone())).headers().map(found)
                }
                Call::FindByPhone(number) => {
                    let some = all.filter(|t| t.$phone.eq(Some(*number)));
                    some.order_by(|t| t.id()).headers().map(found)
                }
                Call::FindOpen(least) => all
                    .filter(|t| t.status.eq(Status::Open) & t.price.ge(<$price>::from(*least)))
                    .order_by(|t| t.price)
                    .headers()
                    .map(found),
                Call::FindNormal => {
                    let entries = Ticket::by_title(db).query()?.into_iter();
                    let mut ids: Vec<_> = entries.map(|entry| entry.source.id).collect();
                    ids.sort_unstable();
                    Ok(Answer::Ids(ids))
                }
                Call::Search(word) => {
                    let hits = Ticket::search(db, *word).limit(1_000).hits()?;
                    let mut ids: Vec<_> = hits.iter().map(|hit| hit.document.header.id).collect();
                    ids.sort_unstable();
                    Ok(Answer::Ids(ids))
                }
                Call::SumPrices => all
                    .sum(|t| t.price)
                    .map(|sum| Answer::Number(sum.try_into().unwrap())),
                Call::Page(token) => {
                    let page = all.order_by(|t| t.status).page(PAGE_LENGTH.into(), token)?;
                    let ids = page.items.iter().map(|one| one.header.id).collect();
                    Ok(Answer::Page(ids, page.next))
                }
                _ => follow_reference(db, call).map(found),
            }
        }

        fn follow_reference(db: &impl Connection, call: &Call) -> Result<Headers, Error> {
            let tickets = Ticket::find(db).order_by(|t| t.id());
            let comments = Comment::find(db).order_by(|c| c.id());
            match *call {
                Call::ListComments => comments.headers(),
                Call::CommentsByStatus(name) => comments
                    .filter(|c| c.ticket.status.eq(parse::<Status>(&json!(name))))
                    .headers(),
                Call::CommentsByPhone(number) => comments
                    .filter(|c| c.ticket.$phone.eq(Some(number)))
                    .headers(),
                Call::CommentsDearerThan(limit) => comments
                    .filter(|c| c.ticket.price.gt(<$price>::from(limit)))
                    .headers(),
                Call::FindByTeam(id) => tickets
                    .filter(|t| t.team.name.starts_with((id - 1).to_string()))
                    .headers(),
                Call::FindCommented => tickets
                    .filter(|t| t.referrers::<Comment>(|c| c.ticket).exists())
                    .headers(),
                _ => unreachable!("{call:?} is no query"),
            }
        }

        fn export_and_import(db: &Database, file: &Path) -> anyhow::Result<Tickets> {
            Export::new(db)?.overwrite(true).write_sqlite(file)?;
            let copy = Database::open::<Support>(StorageConfiguration::default().memory_only())?;
            drop(SqliteFile::open(file)?.import(&Import::new(), &copy)?);
            let tickets = Ticket::all(&copy).query()?.into_iter();
            Ok(tickets
                .map(|one| (one.header.id, json!(one.contents)))
                .collect())
        }
    };
}

mod r0 {
    use super::*;
    types! {
        teams: "teams", parts: first, price: u32, spent: "in_minutes",
        options: [], schema: [],
        fields: { pub tel: Option<u32> }
    }
    program!(u32, tel);
}

mod r1 {
    use super::*;
    types! {
        teams: "teams", parts: second, price: u32, spent: "in_minutes",
        options: [], schema: [],
        fields: { pub tel: Option<u32>, pub color: Option<String> }
    }
    program!(u32, tel);
}

mod r2 {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes",
        options: [], schema: [],
        fields: { pub tel: Option<u32>, pub color: Option<String> }
    }
    program!(u64, tel);
}

mod r3 {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes",
        options: [], schema: [],
        fields: { #[serde(alias = "tel")] pub phone: Option<u32>, pub color: Option<String> }
    }
    program!(u64, phone);
}

mod r4 {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes",
        options: [], schema: [],
        fields: {
            #[serde(alias = "tel")] pub phone: Option<u32>,
            pub color: Option<String>,
            #[serde(default = "Uuid::now_v7")] pub public_id: Uuid,
        }
    }
    program!(u64, phone);
}

mod r5 {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes",
        options: [removed = ["color"]], schema: [],
        fields: {
            #[serde(alias = "tel")] pub phone: Option<u32>,
            #[serde(default = "Uuid::now_v7")] pub public_id: Uuid,
            #[expires] pub until: Option<SystemTime>,
            pub label: Option<String>,
        }
    }
    program!(u64, phone);
}

/// Implements the conversion from euros.
macro_rules! from_version_1 {
    () => {
        impl TryFrom<r5::Ticket> for Ticket {
            type Error = serde_json::Error;

            fn try_from(former: r5::Ticket) -> Result<Self, Self::Error> {
                let mut ticket = json!(former);
                ticket["price"] = json!(former.price.checked_mul(100));
                serde_json::from_value(ticket)
            }
        }
    };
}

mod r6 {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes",
        options: [previous = [r5::Ticket], removed = ["color"]], schema: [],
        fields: {
            pub phone: Option<u32>,
            pub public_id: Uuid,
            #[expires] pub until: Option<SystemTime>,
            pub label: Option<String>,
        }
    }
    program!(u64, phone);
    from_version_1!();
}

mod r7 {
    use super::*;
    types! {
        teams: "groups", parts: third, price: u64, spent: "in_minutes",
        options: [previous = [r5::Ticket], removed = ["color"]],
        schema: [steps = steps],
        fields: {
            pub phone: Option<u32>,
            pub public_id: Uuid,
            #[expires] pub until: Option<SystemTime>,
            pub label: Option<String>,
            #[serde(default)] pub rank: u32,
        }
    }
    program!(u64, phone);
    from_version_1!();

    fn steps(steps: &mut Steps) {
        steps.rename_collection("groups", "teams", Team::collection_name());
        steps.each::<Ticket>("rank", |ticket, _| {
            ticket.contents.rank += 1;
            Ok(())
        });
        steps.each::<Team>("mark", |team, _| {
            if team.header.id == TEAMS && STEP_FAILS.get() {
                return Err("this team has no leader".into());
            }
            team.contents.name.push('!');
            Ok(())
        });
    }
}

/// A release whose `phone` has no alias.
pub mod forgotten_alias {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes", options: [], schema: [],
        fields: { pub phone: Option<u32> }
    }
}

/// A release with a time of expiry whose default has passed.
pub mod expired_default {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_minutes", options: [], schema: [],
        fields: {
            #[serde(alias = "tel")] pub phone: Option<u32>,
            #[serde(default)] #[expires] pub last_seen: bonsaidb::core::keyvalue::Timestamp,
        }
    }
}

/// A release that would read the stored minutes as hours.
pub mod other_unit {
    use super::*;
    types! {
        teams: "teams", parts: third, price: u64, spent: "in_hours", options: [], schema: [],
        fields: { #[serde(alias = "tel")] pub phone: Option<u32> }
    }
}

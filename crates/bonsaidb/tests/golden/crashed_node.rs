//! The folder of a node after a crash. Its database has the indexes that access rules add, and those of all built-in reductions.

use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use anyhow::Result;
use bonsaidb::access::{self, Audience};
use bonsaidb::core::connection::IdentityReference;
use bonsaidb::prelude::*;
use bonsaidb::server::cluster::{Labels, Node};
use bonsaidb_testkit::disk::copy_folder;
use bonsaidb_testkit::golden::{archives, pack, unpack};
use bonsaidb_testkit::ports::free_address;
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use super::{assert_not_rebuilt, clear_port, index_tables};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, club)]
#[access(scope = club, members = Member, read = member)]
struct Member {
    user: u64,
    club: u64,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "trips")]
#[access(scope = club, members = Member, read = user(guide) | member | anyone.when(is_open))]
#[index(guide, reduce = (count, sum(fee), sum(km), sum(climb), average(km)))]
#[index(is_open, eager, reduce = (min(fee), max(km), first(climb), last(climb)))]
#[search(title)]
struct Trip {
    title: String,
    club: Option<u64>,
    guide: u64,
    is_open: bool,
    fee: Decimal,
    km: f64,
    climb: i32,
}

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "reports")]
#[access(read = parent(trip))]
struct Report {
    #[references(on_delete = cascade)]
    trip: Ref<Trip>,
}

#[derive(Debug, Schema)]
#[schema(name = "clubs", collections = [Member, Trip, Report])]
struct Clubs;

#[test]
fn stored_folders_are_read_and_continued() {
    let runtime = Runtime::new().unwrap();
    let make = || runtime.block_on(make()).unwrap();
    for packed in archives(env!("CARGO_MANIFEST_DIR"), "node", make) {
        runtime.block_on(check(&packed)).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_one_passes_the_same_checks() -> Result<()> {
    check(&make().await?).await
}

fn open(folder: &Path) -> Result<Storage> {
    let rules = access::statements(&Clubs::schematic()?, "clubs", Audience::Users);
    let configuration = StorageConfiguration::new(folder).authenticated_permissions(rules);
    Ok(Storage::open(configuration.with_schema::<Clubs>()?)?)
}

fn labels() -> Labels {
    [("zone".to_owned(), "north".to_owned())].into()
}

/// The only user has the id 1, and is a member of club 1.
fn trip(number: u16) -> Trip {
    Trip {
        title: format!("Hike {number}"),
        club: Some(u64::from(number % 4)),
        guide: u64::from(number % 3),
        is_open: number.is_multiple_of(5),
        fee: Decimal::new(number.into(), 2),
        km: f64::from(number) / 4.,
        climb: 100 - i32::from(number),
    }
}

fn add_trips(storage: &Storage, numbers: RangeInclusive<u16>) -> Result<()> {
    storage.database::<Clubs>("clubs")?.transact(|tx| {
        for number in numbers.clone() {
            let id = u64::from(number);
            trip(number).insert_into(&id, tx)?;
            Report { trip: Ref::new(id) }.insert_into(&id, tx)?;
        }
        Ok(())
    })?;
    check_trips(storage, *numbers.end())
}

/// Compares the indexes with the first trips. This builds those that are lazy.
fn check_trips(storage: &Storage, count: u16) -> Result<()> {
    let trips = || (1..=count).map(trip);
    let db = storage.database::<Clubs>("clubs")?;
    let (all, fee, km, climb, mean) = Trip::by_guide(&db).reduce()?;
    assert_eq!(all.get(), u64::from(count));
    assert_eq!(fee.get(), Some(trips().map(|t| t.fee).sum::<Decimal>()));
    assert_eq!(Some(km.get()), Some(trips().map(|t| t.km).sum::<f64>()));
    assert_eq!(
        climb.get(),
        trips().map(|t| i64::from(t.climb)).sum::<i64>()
    );
    assert_eq!(mean.get(), Some(f64::from(count + 1) / 8.));
    let (min, max, first, last) = Trip::by_is_open(&db).reduce()?;
    let (oldest, newest) = (trip(1), trip(count));
    assert_eq!(min.get(), Some(&oldest.fee));
    assert_eq!(max.get(), Some(&newest.km));
    assert_eq!(first.get(), Some(&oldest.climb));
    assert_eq!(last.get(), Some(&newest.climb));

    let user = storage.assume_identity(IdentityReference::user(1)?)?;
    let own = user.database::<Clubs>("clubs")?;
    let visible = trips().filter(|t| t.guide == 1 || t.club == Some(1) || t.is_open);
    let visible = visible.count() as u64;
    assert_eq!(Member::find(&own).count()?, 1);
    assert_eq!(Trip::find(&own).count()?, visible);
    assert_eq!(Trip::search(&own, "hike").count()?, visible);
    assert_eq!(Report::find(&own).count()?, visible);
    Ok(())
}

async fn make() -> Result<Vec<u8>> {
    let (source, copy) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let (storage, address) = (open(source.path())?, free_address().to_string());
    assert_eq!(storage.create_user("ada")?, 1);
    let node = Node::bootstrap(&storage, &address).await?;
    let db = storage.create_database::<Clubs>("clubs", false)?;
    Member::push_all([1, 2].map(|id| Member { user: id, club: id }), &db)?;
    add_trips(&storage, 1..=300)?;
    node.stop().await;
    storage.close()?;

    // These changes are only in the WAL.
    let storage = open(source.path())?;
    let node = Node::open(&storage).await?.unwrap();
    node.wait_converged().await?;
    node.set_labels(node.id(), labels()).await?;
    add_trips(&storage, 301..=310)?;
    fs::write(
        copy.path().join("indexes"),
        index_tables(&storage, &["clubs"])?,
    )?;
    copy_folder(source.path(), &copy.path().join("node"))?;
    node.stop().await;
    clear_port(&copy.path().join("node/cluster-node"), &address)?;
    Ok(pack(copy.path()))
}

async fn check(packed: &[u8]) -> Result<()> {
    let folder = tempfile::tempdir()?;
    unpack(packed, folder.path());
    let storage = open(&folder.path().join("node"))?;
    let node = Node::open(&storage).await?.unwrap();
    node.wait_converged().await?;
    assert_eq!(node.status().await?.nodes[&node.id()].labels, labels());
    check_trips(&storage, 310)?;
    add_trips(&storage, 311..=320)?;
    assert!(storage.verify()?.is_empty());
    assert_not_rebuilt(folder.path(), &index_tables(&storage, &["clubs"])?)?;
    node.stop().await;
    Ok(storage.close()?)
}

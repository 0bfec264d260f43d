//! Reductions against a full recomputation: under random changes, after reopening, and beside writers.

use super::*;

#[test]
fn every_policy_matches_the_model() {
    let _alone = serial_guard();
    for seed in 0..3 {
        let mut random = Random::new(seed);
        let (db, _folder) = database::<Reading>();
        let mut model = Model::new();
        let sensors = [5, 60, 400][usize::try_from(seed).unwrap() % 3];
        change(&db, &mut model, &mut random, 300, sensors);
        for round in 0..effort(2, 8) {
            let context = format!("seed {seed}, round {round}");
            for kind in kinds() {
                if random.chance(60) {
                    let policy = AccessPolicy::UpdateBefore;
                    compare(&db, &kind, &model, policy, &mut random, &context);
                    // Now it is current, so it does not have to be updated.
                    let policy = AccessPolicy::NoUpdate;
                    compare(&db, &kind, &model, policy, &mut random, &context);
                }
            }
            let most = [2, 20, 300][random.below(3)];
            let count = 1 + random.below(most);
            change(&db, &mut model, &mut random, count, sensors);
            for kind in kinds() {
                let is_eager = [TotalsEagerly.view_name(), TextsByName.view_name()];
                if is_eager.contains(&kind.view) {
                    let policy = AccessPolicy::NoUpdate;
                    compare(&db, &kind, &model, policy, &mut random, &context);
                }
            }
        }
        change(&db, &mut model, &mut random, 1, sensors);
        let gone = Reading::list(.., &db).query().unwrap();
        let mut deletes = Transaction::new();
        for document in gone {
            let collection = Reading::collection_name();
            deletes.push(Operation::delete(
                collection,
                document.header.try_into().unwrap(),
            ));
        }
        deletes.apply(&db).unwrap();
        model.clear();
        for kind in kinds() {
            let policy = AccessPolicy::UpdateBefore;
            compare(&db, &kind, &model, policy, &mut random, "all gone");
        }
    }
}

/// An index that is not updated is reduced as it is, whatever was indexed by queries since.
#[test]
fn without_update_the_index_is_reduced_as_it_is() {
    let _alone = serial_guard();
    let mut random = Random::new(11);
    let (db, _folder) = database::<Reading>();
    let mut model = Model::new();
    change(&db, &mut model, &mut random, 400, 60);
    let kind = &kinds()[0];
    let (before, now) = (AccessPolicy::UpdateBefore, AccessPolicy::NoUpdate);
    compare(
        &db,
        kind,
        &Model::new(),
        now,
        &mut random,
        "not indexed yet",
    );
    compare(&db, kind, &model, before, &mut random, "reduced");
    let indexed = model.clone();
    change(&db, &mut model, &mut random, 100, 60);
    compare(&db, kind, &indexed, now, &mut random, "not indexed again");
    // A query updates the index, but not the reduce tree.
    Totals::entries(&db).query().unwrap();
    compare(&db, kind, &model, now, &mut random, "indexed by a query");
}

/// Both the reduce tree and its pending updates survive a reopen.
#[test]
fn reduce_trees_persist() {
    let _alone = serial_guard();
    let mut random = Random::new(14);
    let folder = tempfile::tempdir().unwrap();
    let configuration = || StorageConfiguration::new(folder.path().join("db"));
    let mut model = Model::new();
    for round in 0..effort(2, 4) {
        let db = Database::open::<Reading>(configuration()).unwrap();
        let context = format!("opening {round}");
        change(&db, &mut model, &mut random, 200, 60);
        for kind in kinds() {
            let policy = AccessPolicy::UpdateBefore;
            compare(&db, &kind, &model, policy, &mut random, &context);
        }
        change(&db, &mut model, &mut random, 20, 60);
        Totals::entries(&db).query().unwrap(); // Update the index, but not the reduce tree.
        drop(db);
        // A read-only database cannot update the reduce tree, so it scans the entries.
        let db = Database::open::<Reading>(configuration().read_only()).unwrap();
        let kinds = kinds();
        for kind in [&kinds[0], &kinds[1], &kinds[3]] {
            let policy = AccessPolicy::UpdateBefore;
            compare(&db, kind, &model, policy, &mut random, "read-only");
        }
        drop(db);
    }
}

/// Reductions of an eager and a lazy view read one snapshot under concurrent writes. Each transaction moves a value
/// between two sensors, so the total is constant.
#[test]
fn reduces_see_transactions_whole() {
    let _alone = serial_guard();
    let (db, _folder) = database::<Reading>();
    let mut model = Model::new();
    let mut random = Random::new(15);
    change(&db, &mut model, &mut random, 500, 60);
    let total = model.values().map(|reading| reading.value).sum::<i64>();
    let ids = model.keys().copied().collect::<Vec<_>>();
    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writers = [ids.clone(), ids].map(|ids| {
            let db = &db;
            scope.spawn(move || {
                let mut random = Random::new(16);
                for _ in 0..600 {
                    let (from, to) = (random.below(ids.len()), random.below(ids.len()));
                    let mut from = Reading::get(&ids[from], db).unwrap().unwrap();
                    let mut to = Reading::get(&ids[to], db).unwrap().unwrap();
                    if from.header.id == to.header.id {
                        continue;
                    }
                    from.contents.value -= 1;
                    to.contents.value += 1;
                    let mut both = Transaction::new();
                    for document in [&from, &to] {
                        both.push(
                            Operation::update_serialized::<Reading>(
                                document.header,
                                &document.contents,
                            )
                            .unwrap(),
                        );
                    }
                    let _ = both.apply(db); // A conflict is harmless.
                }
            })
        });
        for policy in [AccessPolicy::UpdateBefore, AccessPolicy::NoUpdate] {
            let (db, done) = (&db, &done);
            scope.spawn(move || {
                while !done.load(Ordering::Relaxed) {
                    let eager = TotalsEagerly::entries(db).with_access_policy(policy);
                    assert_eq!(eager.reduce().unwrap(), total);
                    let all = TotalsEagerly::entries(db).with_access_policy(policy);
                    let grouped = all.reduce_grouped().unwrap();
                    let sum = grouped.iter().map(|mapping| mapping.value).sum::<i64>();
                    assert_eq!(sum, total);
                    let lazy = Totals::entries(db);
                    assert_eq!(lazy.reduce().unwrap(), total);
                    let lazy = Totals::entries(db).with_access_policy(policy);
                    assert_eq!(lazy.reduce().unwrap(), total);
                }
            });
        }
        for writer in writers {
            writer.join().unwrap();
        }
        done.store(true, Ordering::Relaxed);
    });
}

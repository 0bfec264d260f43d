//! Reduce functions that fail, panic or are missing.

use super::*;

/// Fails the function and sees that nothing else is affected.
#[test]
fn a_function_that_fails_fails_its_reduce_and_nothing_else() {
    let _alone = serial_guard();
    let mut random = Random::new(12);
    let (db, _folder) = database::<Reading>();
    let mut model = Model::new();
    change(&db, &mut model, &mut random, 300, 60);
    for failure in [1, 2, 1] {
        FAILURE.store(failure, Ordering::Relaxed);
        let error = Totals::entries(&db).reduce().unwrap_err().to_string();
        let expected = ["", "injected failure", "injected panic"][failure];
        assert!(error.contains(expected), "{error}");
        if failure == 2 {
            assert!(error.contains(&Totals.view_name().to_string()), "{error}");
        }
        assert_eq!(Totals::entries(&db).query().unwrap().len(), model.len());
        assert!(Totals::entries(&db).reduce_grouped().is_err());
        FAILURE.store(0, Ordering::Relaxed);
        let policy = AccessPolicy::UpdateBefore;
        compare(
            &db,
            &kinds()[0],
            &model,
            policy,
            &mut random,
            "after failing",
        );
        change(&db, &mut model, &mut random, 100, 60);
    }
}

#[test]
fn without_a_function_reduces_are_refused_and_leave_no_trace() {
    let _alone = serial_guard();
    let mut random = Random::new(13);
    let (db, _folder) = database::<Reading>();
    let refused = || {
        let error = Unreduced::entries(&db).reduce().unwrap_err();
        assert!(matches!(error, core::Error::ReduceUnimplemented), "{error}");
        let error = Unreduced::entries(&db).with_key(&7).reduce().unwrap_err();
        assert!(matches!(error, core::Error::ReduceUnimplemented), "{error}");
    };
    refused();
    let mut model = Model::new();
    change(&db, &mut model, &mut random, 300, 60);
    let last = db.last_transaction_id().unwrap();
    refused();
    assert_eq!(
        db.last_transaction_id().unwrap(),
        last,
        "nothing is noted for it"
    );
    assert_eq!(Unreduced::entries(&db).query().unwrap().len(), model.len());
}

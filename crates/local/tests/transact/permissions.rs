//! The permissions of closures and modifications.

use bonsaidb_core::document::DocumentId;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::DocumentAction::{self, Delete, Get, Insert, List, Update};
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, document_resource_name};

use super::*;

type Call = fn(&Database) -> Result<()>;

fn allow(statement: Statement, action: DocumentAction) -> Statement {
    statement.allowing(&BonsaiAction::Database(DatabaseAction::Document(action)))
}

fn limited(db: &Database, statements: Vec<Statement>) -> Database {
    db.with_effective_permissions(statements.into()).unwrap()
}

#[test]
fn each_call_needs_exactly_its_actions() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0, 0]);
    let calls: [(&[DocumentAction], Call); 8] = [
        (&[Get, Update], |db| deposit(db, 1, 1).map(drop)),
        (&[Get, Update], |db| transfer(db, 1, 2, 1)),
        (&[Insert], |db| {
            db.transact(|tx| Ok(account(0, 0).push_into(tx).map(drop)?))
        }),
        (&[List], |db| {
            db.transact(|tx| Account::find(tx).documents().map(drop))
        }),
        (&[List, Update], |db| {
            Account::find(db).update(|a| a.balance.set(1)).map(drop)
        }),
        (&[List, Delete], |db| {
            Account::find(db).limit(1).delete().map(drop)
        }),
        (&[List, Delete], |db| {
            Account::find(db)
                .filter(|a| a.balance.eq(1))
                .limit(1)
                .non_atomic()
                .delete()
                .map(drop)
        }),
        (&[List, Delete], |db| {
            db.transact(|tx| Account::find(tx).delete().map(drop))
        }),
    ];
    for (actions, call) in calls {
        let all = actions
            .iter()
            .map(|action| allow(Statement::for_any(), *action))
            .collect::<Vec<_>>();
        for missing in 0..all.len() {
            let mut others = all.clone();
            drop(others.remove(missing));
            assert!(
                matches!(call(&limited(db, others)), Err(Error::PermissionDenied(_))),
                "{actions:?} without {missing}"
            );
        }
        call(&limited(db, all))?;
    }
    Ok(())
}

#[test]
fn a_filter_needs_the_action_on_all_documents() {
    let Fixture { db, .. } = &bank(&[0, 0]);
    let id = DocumentId::from_u64(1);
    let first = Statement::for_resource(
        document_resource_name("bank", &Account::collection_name(), &id).to_owned(),
    );
    let db = &limited(
        db,
        vec![allow(Statement::for_any(), List), allow(first, Delete)],
    );
    assert!(matches!(
        Account::find(db).delete(),
        Err(Error::PermissionDenied(_))
    ));
    assert_eq!(balances(db), [0, 0]);
}

#[test]
fn batches_continue_beyond_the_scan_budget_of_a_session() -> Result<()> {
    let Fixture { db, .. } = &bank(&[0, 5].repeat(100));
    let db = &limited(db, vec![Statement::allow_all_for_any_resource()]);
    let poor = Account::find(db).filter(|a| a.balance.lt(5)).limit(90);
    assert!(matches!(
        poor.clone().delete(),
        Err(Error::LimitExceeded(_))
    ));
    assert_eq!(poor.non_atomic().update(|a| a.balance.increment(1))?, 90);
    assert_eq!(
        balances(db),
        [[1, 5].repeat(90), [0, 5].repeat(10)].concat()
    );
    Ok(())
}

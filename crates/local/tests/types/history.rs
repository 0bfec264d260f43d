//! `check_history`, which compares a schema with the types of all earlier releases.

use std::fs;

use bonsaidb_local::Consequence::{Refused, Unreadable, Warning};
use bonsaidb_local::{Error, SchemaChangeKind as Kind, check_history};

use super::new_expiry::{Before, ByFunction};
use super::opening::{
    AliasedPhone, Nothing, Phone, PhoneAndTel, Tel, TelAndAge, TelAndMail, expect,
};

#[test]
fn a_user_who_skips_a_release_is_not_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("types.json");
    let read = || fs::read_to_string(&path).unwrap();
    expect(&check_history::<Tel>(&path).unwrap(), &[]);
    let first = read();
    expect(&check_history::<Tel>(&path).unwrap(), &[]);
    assert_eq!(read(), first);
    assert!(first.contains("\n    {\"name\": \"tel\", "), "{first}");

    expect(&check_history::<AliasedPhone>(&path).unwrap(), &[]);
    let second = read();
    let entries = first.trim_end_matches("\n]\n");
    assert!(second.starts_with(entries) && second.len() > first.len());

    let Err(Error::IncompatibleType { changes, .. }) = check_history::<Phone>(&path) else {
        panic!("the alias is still needed");
    };
    expect(&changes, &[("tel", Kind::FieldRenamed, Refused)]);
    assert_eq!(read(), second);

    // No database has documents of the first release any more.
    fs::write(&path, second.replacen(&format!("{entries},"), "[", 1)).unwrap();
    expect(&check_history::<Phone>(&path).unwrap(), &[]);
}

#[test]
fn unreadable_documents_are_returned_and_an_expired_default_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let [people, accounts] = ["people", "accounts"].map(|name| folder.path().join(name));
    check_history::<Tel>(&people).unwrap();
    let changes = check_history::<TelAndAge>(&people).unwrap();
    expect(&changes, &[("age", Kind::FieldAdded, Unreadable)]);
    assert!(changes[0].to_string().contains("entry 1 of"));

    check_history::<Before>(&accounts).unwrap();
    let checked = check_history::<ByFunction>(&accounts);
    assert!(matches!(checked, Err(Error::IncompatibleType { .. })));
}

#[test]
fn a_name_that_is_used_again_is_found() {
    let folder = tempfile::tempdir().unwrap();
    let [removed, renamed] = ["new/removed", "new/renamed"].map(|name| folder.path().join(name));
    check_history::<Tel>(&removed).unwrap();
    check_history::<Nothing>(&removed).unwrap();
    for _run in 0..2 {
        let changes = check_history::<TelAndMail>(&removed).unwrap();
        expect(&changes, &[("tel", Kind::FieldReused, Warning)]);
    }

    check_history::<Tel>(&renamed).unwrap();
    check_history::<AliasedPhone>(&renamed).unwrap();
    let checked = check_history::<PhoneAndTel>(&renamed);
    assert!(matches!(checked, Err(Error::IncompatibleType { .. })));
}

#[test]
fn another_name_of_the_schema_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("types.json");
    check_history::<Tel>(&path).unwrap();
    let error = check_history::<Before>(&path).unwrap_err().to_string();
    assert!(error.contains("#[schema(name = \"people\""), "{error}");
}

#[test]
fn a_file_that_does_not_parse_is_named_and_kept() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("types.json");
    fs::write(&path, "a conflict").unwrap();
    let error = check_history::<Tel>(&path).unwrap_err().to_string();
    assert!(error.contains("types.json"), "{error}");
    assert_eq!(fs::read_to_string(&path).unwrap(), "a conflict");
}

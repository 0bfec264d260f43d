//! The comparison of a program's types with those that wrote the data: what opening refuses, reports and passes in silence.

use bonsaidb_core::find::UpdateFields;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::transaction::Transact;
use bonsaidb_local::Consequence::{IndexBuilt, Information, Refused, Unreadable, Warning};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Consequence, Database, Error, SchemaChange, SchemaChangeKind as Kind};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// Defines releases of the collection `people`.
macro_rules! releases {
    ($($(#[$meta:meta])* $name:ident { $($fields:tt)* })*) => {$(
        #[derive(Debug, Default, Serialize, Deserialize, Collection)]
        #[collection(name = "people")]
        $(#[$meta])*
        pub struct $name { $($fields)* }
    )*};
}

#[derive(Debug, Default, Serialize, Deserialize)]
enum Few {
    #[default]
    Open,
}

#[derive(Debug, Default, Serialize, Deserialize)]
enum Many {
    #[default]
    Spam,
    Open,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Street {
    floor: Option<u8>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Avenue {
    storey: Option<u8>,
}

/// Defines a `with` that scales a number.
macro_rules! unit {
    ($name:ident, $factor:literal) => {
        #[allow(clippy::trivially_copy_pass_by_ref)]
        mod $name {
            use serde::{Deserialize, Deserializer, Serializer};

            pub fn serialize<S: Serializer>(value: &u64, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_u64(value * $factor)
            }

            pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
                u64::deserialize(from).map(|value| value / $factor)
            }
        }
    };
}
unit!(millis, 1_000);
unit!(micros, 1_000_000);

#[derive(Debug, Default, Serialize, Deserialize)]
struct Road {
    floor: Option<u8>,
    door: Option<u8>,
}

releases! {
    Tel { pub tel: Option<String> }
    #[index(tel)] IndexedTel { tel: Option<String> }
    Phone { pub phone: Option<String> }
    AliasedPhone { #[serde(alias = "tel")] phone: Option<String> }
    PhoneAndTel { phone: Option<String>, tel: Option<String> }
    AtHome { tel: Option<String>, home: Option<Road> }
    Nothing {}
    #[serde(deny_unknown_fields)] Strict {}
    TelAndAge { tel: Option<String>, age: u8 }
    TelAndMail { tel: Option<String>, mail: Option<String> }
    Mail { mail: Option<String> }
    MailAndPhone { mail: Option<String>, phone: Option<String> }
    Merged { #[serde(alias = "tel", alias = "mail")] phone: Option<String> }
    Years { tel: Option<String>, years: u8 }
    Small { age: u8, state: Few }
    Large { age: Option<u64>, state: Many, #[serde(default)] score: u32 }
    AtStreet { tel: Option<String>, address: Street }
    AtAvenue { phone: Option<String>, address: Avenue }
    InMillis { #[serde(with = "millis")] time: u64 }
    InMicros { #[serde(with = "micros")] time: u64 }
    Moved { #[serde(with = "micros")] #[fields(was_with = "millis")] time: u64 }
}

#[derive(Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "people", removed = ["tel"])]
pub struct OtherPhone {
    phone: Option<String>,
}

pub fn open<S: Schema>(folder: &TempDir) -> Result<Database, Error> {
    Database::open::<S>(StorageConfiguration::new(folder))
}

pub trait Release:
    Schema + SerializedCollection<Contents = Self, PrimaryKey = u64> + Default
{
}
impl<C: Schema + SerializedCollection<Contents = C, PrimaryKey = u64> + Default> Release for C {}

pub fn write<C: Release>(folder: &TempDir) {
    let db = open::<C>(folder).unwrap();
    C::push_all([C::default()], &db).unwrap();
}

pub fn written_by<C: Release>() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    write::<C>(&folder);
    folder
}

/// Returns what an opening reports or refuses.
pub fn changes<S: Schema>(folder: &TempDir) -> Vec<SchemaChange> {
    match open::<S>(folder) {
        Ok(db) => db.schema_changes().unwrap(),
        Err(Error::IncompatibleType { changes, .. }) => changes,
        Err(error) => panic!("{error}"),
    }
}

#[track_caller]
pub fn expect(changes: &[SchemaChange], expected: &[(&str, Kind, Consequence)]) {
    let found = changes.iter().map(|one| {
        let field = one.field.as_deref().unwrap_or_default();
        (field, one.kind.clone(), one.consequence)
    });
    assert_eq!(found.collect::<Vec<_>>(), expected, "{changes:#?}");
}

#[test]
fn new_optional_fields_wider_types_new_variants_and_aliases_are_not_mentioned() {
    expect(&changes::<Large>(&written_by::<Small>()), &[]);
    expect(&changes::<AliasedPhone>(&written_by::<Tel>()), &[]);
    let folder = written_by::<Tel>();
    write::<TelAndMail>(&folder);
    expect(&changes::<TelAndMail>(&folder), &[]);
    expect(&changes::<Tel>(&folder), &[]);
}

#[test]
fn an_unmarked_rename_is_refused_and_changes_nothing() {
    let folder = written_by::<IndexedTel>();
    let writable = StorageConfiguration::new(&folder);
    for configuration in [writable.clone(), writable.clone().read_only(), writable] {
        let error = Database::open::<Phone>(configuration).unwrap_err();
        assert!(matches!(error, Error::IncompatibleType { .. }));
        assert_eq!(
            error.to_string(),
            "the types of this program do not fit the data of `default`: collection \
             `private.people`: the field `tel` is gone and `phone` is new, so stored values would \
             be hidden. If `phone` is another field, add `#[collection(removed = [\"tel\"])]`. If \
             it is a new name, add to it `#[serde(alias = \"tel\")]`"
        );
    }
    expect(&changes::<IndexedTel>(&folder), &[]);
    expect(&changes::<OtherPhone>(&written_by::<Tel>()), &[]);
}

#[test]
fn all_refusals_are_listed_with_their_paths() {
    let renamed = |field| (field, Kind::FieldRenamed, Refused);
    let changes = changes::<AtAvenue>(&written_by::<AtStreet>());
    expect(&changes, &[renamed("address.floor"), renamed("tel")]);
}

#[test]
fn an_alias_stays_while_documents_may_have_the_former_name() {
    let folder = written_by::<Tel>();
    write::<AliasedPhone>(&folder);
    let refused = [("tel", Kind::FieldRenamed, Refused)];
    expect(&changes::<Phone>(&folder), &refused);
}

/// Regression: the former values of `phone` appeared in the new `tel`.
#[test]
fn an_alias_does_not_give_way_to_a_new_field_before_migrate() {
    let folder = written_by::<Tel>();
    write::<AliasedPhone>(&folder);
    let refused = [("tel", Kind::FieldRenamed, Refused)];
    expect(&changes::<PhoneAndTel>(&folder), &refused);
    let db = open::<AliasedPhone>(&folder).unwrap();
    AliasedPhone::migrate(&db).run().unwrap();
    drop(db);
    expect(&changes::<PhoneAndTel>(&folder), &[]);
}

/// Regression: the release that added the alias was advised to erase the values.
#[test]
fn a_forgotten_alias_may_follow_in_the_next_release() {
    releases! {
        Title { title: String }
        Subject { subject: String }
        Aliased { #[serde(alias = "title")] subject: String }
    }
    let folder = written_by::<Title>();
    drop(open::<Subject>(&folder).unwrap());
    expect(&changes::<Aliased>(&folder), &[]);
}

#[test]
fn a_rename_is_refused_although_its_struct_has_grown() {
    let refused = [("address", Kind::FieldRenamed, Refused)];
    expect(&changes::<AtHome>(&written_by::<AtStreet>()), &refused);
}

#[test]
fn an_alias_that_is_stored_beside_its_field_is_reported() {
    let folder = written_by::<PhoneAndTel>();
    let both = [("phone", Kind::FieldRenamed, Unreadable)];
    expect(&changes::<AliasedPhone>(&folder), &both);
    AliasedPhone::get(&1, &open::<AliasedPhone>(&folder).unwrap()).unwrap_err();
    let removed = [("tel", Kind::FieldRemoved, Information)];
    expect(&changes::<Phone>(&folder), &removed);
}

fn messages<S: Schema>(folder: &TempDir) -> String {
    let changes = changes::<S>(folder);
    changes.iter().map(ToString::to_string).collect()
}

/// Regression: the refusal named a field that was not new, and advised to erase the renamed one.
#[test]
fn a_refusal_names_the_fields_that_may_be_the_new_name() {
    let folder = written_by::<Tel>();
    assert!(messages::<MailAndPhone>(&folder).contains("`mail`, `phone` are new"));
    drop(open::<TelAndMail>(&folder).unwrap());
    assert!(messages::<MailAndPhone>(&folder).contains("and `phone` is new"));
    let removed = [("tel", Kind::FieldRemoved, Information)];
    expect(&changes::<Mail>(&folder), &removed);
    assert!(messages::<Years>(&written_by::<TelAndAge>()).contains("alias = \"age\""));
}

#[test]
fn a_rename_is_refused_although_an_abandoned_type_had_both_names() {
    let folder = tempfile::tempdir().unwrap();
    drop(open::<PhoneAndTel>(&folder).unwrap());
    write::<Tel>(&folder);
    let refused = [("tel", Kind::FieldRenamed, Refused)];
    expect(&changes::<Phone>(&folder), &refused);
}

#[test]
fn two_stored_fields_with_one_new_name_are_reported() {
    let both = [("phone", Kind::FieldRenamed, Unreadable)];
    expect(&changes::<Merged>(&written_by::<TelAndMail>()), &both);
}

#[test]
fn a_rollback_gets_no_advice_to_erase_or_to_rename() {
    let folder = written_by::<Tel>();
    write::<OtherPhone>(&folder);
    let other = written_by::<Small>();
    write::<Large>(&other);
    for text in [messages::<Tel>(&folder), messages::<Small>(&other)] {
        assert!(
            text.contains("a newer program") && !text.contains("#["),
            "{text}"
        );
    }
}

#[test]
fn a_type_that_has_not_written_is_not_held() {
    let folder = written_by::<Small>();
    let db = open::<Large>(&folder).unwrap();
    assert!(db.transact(|tx| Large::delete(&1, tx)).unwrap());
    drop(db);
    write::<Small>(&folder);
    drop(open::<Large>(&folder).unwrap());
    expect(&changes::<Small>(&folder), &[]);

    write::<Large>(&folder);
    let unreadable = |field, kind| (field, kind, Unreadable);
    let mut changes = changes::<Small>(&folder);
    changes.dedup_by_key(|change| change.field.clone());
    expect(
        &changes,
        &[
            unreadable("age", Kind::FieldType),
            unreadable("state.Spam", Kind::VariantRemoved),
        ],
    );
}

#[test]
fn an_empty_collection_holds_no_type() {
    let folder = written_by::<Tel>();
    let db = open::<Tel>(&folder).unwrap();
    assert!(db.transact(|tx| Tel::delete(&1, tx)).unwrap());
    drop(db);
    write::<Phone>(&folder);
    expect(&changes::<Phone>(&folder), &[]);
}

#[test]
fn a_type_that_was_accepted_opens_again() {
    let folder = written_by::<Tel>();
    write::<OtherPhone>(&folder);
    let reported = [("phone", Kind::FieldRenamed, Warning)];
    expect(&changes::<Tel>(&folder), &reported);
}

#[test]
fn what_fails_at_a_read_is_reported() {
    let added = [("age", Kind::FieldAdded, Unreadable)];
    expect(&changes::<TelAndAge>(&written_by::<Tel>()), &added);
    let denied = [("tel", Kind::FieldRemoved, Unreadable)];
    expect(&changes::<Strict>(&written_by::<Tel>()), &denied);
}

#[test]
fn a_removed_name_that_returns_is_reported() {
    let folder = written_by::<Tel>();
    let removed = [("tel", Kind::FieldRemoved, Information)];
    expect(&changes::<Nothing>(&folder), &removed);
    expect(&changes::<Tel>(&folder), &[]);
    let reused = [("tel", Kind::FieldReused, Warning)];
    expect(&changes::<TelAndMail>(&folder), &reused);
}

#[test]
fn another_with_is_refused_unless_it_has_only_moved() {
    let folder = written_by::<InMillis>();
    let refused = [("time", Kind::FieldType, Refused)];
    expect(&changes::<InMicros>(&folder), &refused);
    expect(&changes::<Moved>(&folder), &[]);
}

#[test]
fn a_new_index_is_listed() {
    let changes = changes::<IndexedTel>(&written_by::<Tel>());
    assert!(matches!(&*changes, [only] if only.consequence == IndexBuilt));
}

/// Defines a second version, whose first has this type.
macro_rules! second_version {
    ($name:ident, $previous:ident) => {
        #[derive(Debug, Default, Serialize, Deserialize, Collection)]
        #[collection(name = "people", previous = [$previous])]
        struct $name {}

        impl From<$previous> for $name {
            fn from(_: $previous) -> Self {
                Self {}
            }
        }
    };
}

#[test]
fn an_earlier_version_is_compared_with_its_own_type() {
    second_version!(AfterTel, Tel);
    second_version!(AfterPhone, Phone);
    second_version!(AfterOther, OtherPhone);
    #[derive(Debug, Default, Serialize, Deserialize, Collection)]
    #[collection(name = "people", previous = [_])]
    struct Retired {}

    let folder = written_by::<Tel>();
    let upgraded = [("", Kind::NewVersion(2), Consequence::Information)];
    expect(&changes::<AfterTel>(&folder), &upgraded);
    let refused = [("tel", Kind::FieldRenamed, Refused)];
    expect(&changes::<AfterPhone>(&folder), &refused);
    let retired = [("", Kind::RetiredVersion(1), Unreadable)];
    expect(&changes::<Retired>(&folder), &retired);

    let folder = written_by::<Tel>();
    write::<OtherPhone>(&folder);
    expect(&changes::<AfterOther>(&folder), &upgraded);
}

#[test]
fn a_misspelled_collection_is_named() {
    #[derive(Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "poeple")]
    struct Misspelled {
        tel: Option<String>,
    }
    #[derive(Debug, Schema)]
    #[schema(name = "people", collections = [Misspelled])]
    struct Office;

    let folder = written_by::<Tel>();
    for _opening in 0..2 {
        let changes = changes::<Office>(&folder);
        expect(&changes, &[("", Kind::UnknownCollection, Warning)]);
        let text = changes[0].to_string();
        assert!(text.contains("`private.poeple`") && text.contains("rename_collection"));
    }
}

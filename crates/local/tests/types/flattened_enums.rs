//! Releases that differ only inside of a flattened enum.
//!
//! Regression: they had one description even with `Fields`, so a rename hid values, and a rollback dropped a new field.

use bonsaidb_core::field::Fields;
use bonsaidb_core::schema::{Collection, SerializedCollection, unknown_fields};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Consequence, Database, SchemaChangeKind};
use serde::{Deserialize, Serialize};

use super::keep::{first, folder_with, open, refused};

/// Defines a release, whose variant `Card` has a field of its own.
macro_rules! release {
    ($name:ident, $pay:ident, $tagging:tt, $options:tt, { $($field:tt)* } $($variant:tt)*) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
        #[serde $tagging]
        enum $pay { Card { cents: u32, $($field)* }, Cash { change: u8 }, $($variant)* }

        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
        #[collection $options]
        struct $name {
            visits: u32,
            #[serde(flatten)]
            pay: $pay,
        }
    };
}

macro_rules! tests {
    ($name:ident, $tagging:tt, $path:literal) => {
        mod $name {
            use super::*;

            release!(Old, OldPay, $tagging, (name = "bills"), {});
            release!(New, NewPay, $tagging, (name = "bills"), { bank: Option<u8> });
            release!(Wide, WidePay, $tagging, (name = "bills"), {} Wire { days: u8 });
            release!(Both, BothPay, $tagging, (name = "bills"), {
                bank: Option<u8>,
                issuer: Option<u8>
            });
            release!(Renamed, RenamedPay, $tagging, (name = "bills"), { issuer: Option<u8> });
            release!(Erasing, ErasingPay, $tagging, (name = "bills", removed = [$path]), {
                issuer: Option<u8>
            });
            release!(Aliased, AliasedPay, $tagging, (name = "bills"), {
                #[serde(alias = "bank")]
                issuer: Option<u8>
            });

            const NEW: New = New {
                visits: 0,
                pay: NewPay::Card {
                    cents: 5,
                    bank: Some(7),
                },
            };

            #[test]
            fn a_rollback_keeps_a_new_field() {
                let folder = folder_with::<Old, _>(NEW);
                {
                    let db = open::<Old>(&folder);
                    let mut old = first::<Old>(&db);
                    old.contents.visits = 1;
                    old.update(&db).unwrap();
                    let migrated = Old::migrate(&db).run().unwrap();
                    assert!(migrated.unknown_fields.contains($path));
                    let mut old = first::<Old>(&db);
                    old.contents.visits = 2;
                    old.update(&db).unwrap();
                }
                let new = first::<New>(&open::<New>(&folder)).contents;
                assert_eq!(new, New { visits: 2, ..NEW });
            }

            #[test]
            fn a_rename_is_refused_until_it_has_an_alias() {
                let folder = folder_with::<New, _>(NEW);
                let opened = Database::open::<Renamed>(StorageConfiguration::new(&folder));
                let refusal = opened.unwrap_err().to_string();
                let advice = concat!("removed = [\"", $path, "\"]");
                assert!(refusal.contains(advice), "{refusal}");
                let aliased = first::<Aliased>(&open::<Aliased>(&folder)).contents;
                let (cents, issuer) = (5, Some(7));
                assert_eq!(aliased.pay, AliasedPay::Card { cents, issuer });
            }

            #[test]
            fn a_field_may_go_after_a_release_had_it_beside_its_successor() {
                let folder = folder_with::<New, _>(NEW);
                drop(open::<Both>(&folder));
                drop(open::<Renamed>(&folder));
            }

            #[test]
            fn an_unknown_field_does_not_pass_into_another_variant() {
                let folder = folder_with::<New, _>(NEW);
                let db = open::<Old>(&folder);
                let mut old = first::<Old>(&db);
                old.contents.pay = OldPay::Cash { change: 1 };
                let updated = old.update(&db);
                // Otherwise the field is stored beside those of the struct.
                if $path.contains('.') {
                    updated.unwrap();
                    assert_eq!(unknown_fields::<Old>(&db).unwrap(), [""; 0]);
                } else {
                    refused($path, updated);
                }
            }

            #[test]
            fn the_path_in_the_refusal_erases_the_field() {
                let folder = folder_with::<New, _>(NEW);
                {
                    let db = open::<Erasing>(&folder);
                    Erasing::migrate(&db).run().unwrap();
                    assert_eq!(unknown_fields::<Erasing>(&db).unwrap(), [""; 0]);
                }
                let new = first::<New>(&open::<New>(&folder)).contents;
                let (cents, bank) = (5, None);
                assert_eq!(new.pay, NewPay::Card { cents, bank });
            }

            #[test]
            fn a_rollback_lists_a_new_variant() {
                let pay = WidePay::Wire { days: 1 };
                let folder = folder_with::<Old, _>(Wide { visits: 0, pay });
                let changes = open::<Old>(&folder).schema_changes().unwrap();
                let found = changes.iter().map(|one| (&one.kind, one.consequence));
                let removal = (&SchemaChangeKind::VariantRemoved, Consequence::Unreadable);
                // The name of an untagged variant is not stored.
                let expected = (stringify!($name) != "untagged").then_some(removal);
                assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
            }
        }
    };
}

tests!(external, (), "Card.bank");
tests!(internal, (tag = "kind"), "bank");
tests!(
    adjacent,
    (tag = "kind", content = "details"),
    "details.bank"
);
tests!(untagged, (untagged), "bank");

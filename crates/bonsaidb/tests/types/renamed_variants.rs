//! A variant is renamed, and a release lacks its alias.
//!
//! Regression: with `#[serde(other)]`, that release read the former name as its fallback.

use bonsaidb::local::{Consequence, IncrementalBackups};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::programs::{open, refused};

#[track_caller]
fn refuses<S: Schema>(folder: &TempDir) {
    let opened = Database::open::<S>(StorageConfiguration::new(folder));
    let refusal = opened.unwrap_err().to_string();
    assert!(refusal.contains("alias = \"Closed\""), "{refusal}");
}

macro_rules! releases {
    ($module:ident, $place:tt, $path:tt) => {
        mod $module {
            use super::*;

            releases!(First, FirstState, $place, { Closed, #[serde(other)] });
            releases!(Both, BothState, $place, { Closed, Done, #[serde(other)] });
            releases!(Aliased, AliasedState, $place, {
                #[serde(alias = "Closed")] Done, #[serde(other)]
            });
            releases!(Last, LastState, $place, { Done, #[serde(other)] });
            releases!(Erasing, ErasingState, $place, { Done, #[serde(other)] }, $path);
            releases!(Grown, GrownState, $place, { Done, Spam, #[serde(other)] });
            releases!(Gone, GoneState, $place, { #[serde(other)] });
            releases!(Strict, StrictState, $place, { Done, });

            fn closed() -> First {
                let state = FirstState::Closed;
                First { state }
            }

            #[test]
            fn the_alias_stays_until_a_migration_has_run() {
                let folder = tempfile::tempdir().unwrap();
                closed().push_into(&open::<First>(&folder)).unwrap();
                drop(open::<Aliased>(&folder));
                refuses::<Last>(&folder);
                Aliased::migrate(&open::<Aliased>(&folder)).run().unwrap();
                let read = Last::get(&1, &open::<Last>(&folder)).unwrap().unwrap();
                assert_eq!(read.contents.state, LastState::Done);
            }

            #[test]
            fn a_rollback_writes_no_name_that_the_last_release_would_misread() {
                fn rolled_back_from<S: Schema>() -> Result<(), bonsaidb::core::Error> {
                    let folder = tempfile::tempdir().unwrap();
                    closed().push_into(&open::<First>(&folder))?;
                    Aliased::migrate(&open::<Aliased>(&folder)).run()?;
                    drop(open::<S>(&folder));
                    closed().push_into(&open::<First>(&folder))?;
                    Ok(())
                }
                refused("alias = \"Closed\"", rolled_back_from::<Last>());
                rolled_back_from::<Aliased>().unwrap();
                // Without a fallback, reading that document is an error.
                rolled_back_from::<Strict>().unwrap();
            }

            #[test]
            fn a_rename_without_an_alias_is_refused() {
                let folder = tempfile::tempdir().unwrap();
                closed().push_into(&open::<First>(&folder)).unwrap();
                refuses::<Last>(&folder);
                let migrated = Erasing::migrate(&open::<Erasing>(&folder)).run().unwrap();
                assert_eq!(migrated.converted, 1);
                let read = Last::get(&1, &open::<Last>(&folder)).unwrap().unwrap();
                assert_eq!(read.contents.state, LastState::Unknown);
            }

            #[test]
            fn the_alias_of_a_merged_variant_stays_too() {
                let folder = tempfile::tempdir().unwrap();
                let state = BothState::Closed;
                Both { state }.push_into(&open::<Both>(&folder)).unwrap();
                drop(open::<Aliased>(&folder));
                refuses::<Last>(&folder);
            }

            #[test]
            fn a_variant_without_a_successor_may_become_the_fallback() {
                fn read_after<Between: Schema, S: Schema>() -> Consequence {
                    let folder = tempfile::tempdir().unwrap();
                    closed().push_into(&open::<First>(&folder)).unwrap();
                    drop(open::<Between>(&folder));
                    open::<S>(&folder).schema_changes().unwrap()[0].consequence
                }
                assert_eq!(read_after::<First, Gone>(), Consequence::Warning);
                assert_eq!(read_after::<Aliased, Gone>(), Consequence::Warning);
                assert_eq!(read_after::<Both, Last>(), Consequence::Warning);
                assert_eq!(read_after::<Gone, Last>(), Consequence::Warning);
            }

            #[test]
            fn a_rollback_is_told_that_it_reads_the_new_name_as_its_fallback() {
                let folder = tempfile::tempdir().unwrap();
                drop(open::<First>(&folder));
                let state = AliasedState::Done;
                Aliased { state }.push_into(&open::<Aliased>(&folder)).unwrap();
                let changes = open::<First>(&folder).schema_changes().unwrap();
                let [change] = &changes[..] else { panic!("{changes:?}") };
                assert!(change.to_string().contains("serde's `other`"), "{change}");
            }

            #[test]
            fn a_restore_of_the_former_name_is_refused() {
                let [folder, backups] = [(); 2].map(|()| tempfile::tempdir().unwrap());
                let configuration = || StorageConfiguration::new(&folder).keep_history(true);
                let path = || backups.path().to_owned();
                let repository = |db: &Database| IncrementalBackups::new(&db.storage(), path());
                let before = {
                    let db = Database::open::<First>(configuration()).unwrap();
                    repository(&db).add().unwrap();
                    closed().push_into(&db).unwrap();
                    db.last_transaction_id().unwrap().unwrap()
                };
                let db = Database::open::<Aliased>(configuration()).unwrap();
                Aliased::migrate(&db).run().unwrap();
                drop(db);
                drop(Database::open::<Last>(configuration()).unwrap());
                let db = Database::open::<Grown>(configuration()).unwrap();
                repository(&db).add().unwrap();
                let refusal = repository(&db).restore_until("default", before, "copy").unwrap_err();
                assert!(refusal.to_string().contains("alias = \"Closed\""), "{refusal}");
            }
        }
    };
    ($name:ident, $state:ident, $place:tt, { $($variants:tt)* } $(, $path:tt)?) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
        #[serde(tag = "kind")]
        enum $state { Open, $($variants)* Unknown }

        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "tickets" $(, removed = [$path])?)]
        struct $name { #[serde $place] state: $state }
    };
}
releases!(in_a_field, (rename = "status"), "status.Closed");
releases!(flattened, (flatten), "kind.Closed");

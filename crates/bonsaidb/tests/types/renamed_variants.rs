//! A variant is renamed, and a later release drops its alias.
//!
//! Regression: with `#[serde(other)]`, that release read the former name as its fallback.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

use super::programs::{open, refused};

macro_rules! releases {
    ($module:ident, $place:tt) => {
        mod $module {
            use super::*;

            releases!(First, FirstState, $place, Closed, #[serde(other)]);
            releases!(Aliased, AliasedState, $place, #[serde(alias = "Closed")] Done, #[serde(other)]);
            releases!(Last, LastState, $place, Done, #[serde(other)]);
            releases!(Strict, StrictState, $place, Done,);

            fn closed() -> First {
                let state = FirstState::Closed;
                First { state }
            }

            #[test]
            fn the_alias_stays_until_a_migration_has_run() {
                let folder = tempfile::tempdir().unwrap();
                closed().push_into(&open::<First>(&folder)).unwrap();
                drop(open::<Aliased>(&folder));
                let opened = Database::open::<Last>(StorageConfiguration::new(&folder));
                let refusal = opened.unwrap_err().to_string();
                assert!(refusal.contains("alias = \"Closed\""), "{refusal}");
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
            fn a_variant_that_never_had_an_alias_may_become_the_fallback() {
                let folder = tempfile::tempdir().unwrap();
                closed().push_into(&open::<First>(&folder)).unwrap();
                let read = Last::get(&1, &open::<Last>(&folder)).unwrap().unwrap();
                assert_eq!(read.contents.state, LastState::Unknown);
            }
        }
    };
    ($name:ident, $state:ident, $place:tt, $(#[$alias:meta])? $variant:ident, $(#[$other:meta])?) => {
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Fields)]
        #[serde(tag = "kind")]
        enum $state { Open, $(#[$alias])? $variant, $(#[$other])? Unknown }

        #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
        #[collection(name = "tickets")]
        struct $name { #[serde $place] state: $state }
    };
}
releases!(in_a_field, (rename = "status"));
releases!(flattened, (flatten));

//! Compile-time tests of the warning for a `Ref` that cannot be a foreign key.
#![deny(deprecated, unfulfilled_lint_expectations)]
#![allow(dead_code)]

use bonsaidb_core::field::Fields;
use bonsaidb_core::schema::{Collection, Ref};

#[derive(Collection)]
#[collection(name = "teams", serialization = None)]
struct Team;

macro_rules! warned {
    ($($name:ident: $item:item)*) => {$(
        #[expect(deprecated)]
        mod $name {
            use super::*;
            $item
        }
    )*};
}

warned! {
    nested: #[derive(Fields)] struct Assignment<T> { team: Option<Ref<Team>>, other: T }
    variant: #[derive(Fields)] enum Owner { Team(Ref<Team>) }
    tuple:
        #[derive(Collection)]
        #[collection(name = "a", serialization = None)]
        struct Game { scores: [(u8, Ref<Team>); 2] }
    collection:
        #[derive(Collection)]
        #[collection(name = "a", serialization = None)]
        enum Event { Won { team: Ref<Team> } }
}

#[derive(Fields)]
struct Acknowledged(#[references(unchecked)] Ref<Team>);

#[derive(Collection)]
#[collection(name = "a", serialization = None)]
enum Event {
    Won(#[references(unchecked)] Ref<Team>),
}

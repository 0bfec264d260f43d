//! Tests that collections of any shape compile without warnings, and are filtered as far as their types allow.
#![deny(
    warnings,
    unused_qualifications,
    unreachable_pub,
    missing_debug_implementations
)]

use std::borrow::Cow;
use std::marker::PhantomData;
use std::sync::Mutex;

use bonsaidb_core::field::{Fields, root};
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Test};
use bonsaidb_core::schema::Collection;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Table, assert_matches, assert_refused};

#[allow(dead_code)]
mod declarations {
    use super::{Collection, Deserialize, Mutex, PhantomData, Serialize};

    #[derive(Collection)]
    #[collection(name = "a", serialization = None)]
    pub(super) struct Opaque {
        text: &'static str,
        function: fn(&str) -> &str,
        object: Box<dyn Fn() + Send + Sync>,
        cell: Mutex<std::cell::Cell<u8>>,
        long: [u8; Self::LENGTH],
        #[deprecated]
        old: u8,
    }

    type Label = &'static str;

    #[derive(Collection)]
    #[collection(name = "a", serialization = None)]
    struct Aliased<T: Send + Sync>(
        Label,
        Option<Vec<Label>>,
        (u8, Label),
        std::collections::BTreeMap<Label, u8>,
        Vec<T>,
    );

    /// The alias keeps serde from borrowing.
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "a")]
    struct Interned {
        #[serde(deserialize_with = "intern")]
        label: Label,
    }

    fn intern<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Label, D::Error> {
        Ok(String::deserialize(from)?.leak())
    }

    impl Opaque {
        const LENGTH: usize = 99;
    }

    #[derive(Collection)]
    #[collection(name = "a", serialization = None)]
    struct Parameters<'a, T: ?Sized + Sync>(&'a T);

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "a")]
    struct Defaults<T = u8, const N: usize = 1>(Vec<T>, PhantomData<[T; N]>)
    where
        T: Send + Sync;

    #[derive(Collection)]
    #[collection(name = "a", serialization = None)]
    #[repr(C, packed)]
    struct Packed(u8, u32);

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "a")]
    enum Never {}

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "a")]
    enum Single {
        Only(Vec<Self>, u8),
    }
}

/// A type without serde's traits.
struct Foreign(u8);

impl Foreign {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u8(self.0)
    }

    fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        u8::deserialize(from).map(Self)
    }
}

#[derive(Serialize, Deserialize, Fields)]
struct Span<T> {
    start: T,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "a")]
#[serde(bound = "")]
struct Generic<T: Serialize + DeserializeOwned + Send + Sync> {
    value: T,
    span: Span<i8>,
    path: Cow<'static, str>,
    id: Box<str>,
    #[serde(with = "Foreign")]
    foreign: Foreign,
}

#[test]
fn generic_and_foreign_fields_use_their_serde_values() {
    let documents = [1_u8, 2].map(|n| Generic {
        value: n,
        span: Span {
            start: -n.cast_signed(),
        },
        path: n.to_string().into(),
        id: n.to_string().into(),
        foreign: Foreign(n),
    });
    let g = root::<Generic<u8>>();
    let foreign = |comparison| {
        let test = Test::Compare(comparison, Literal::of(&2));
        Filter::Field(g.foreign.path(), test)
    };
    assert_refused(
        Evaluator::of::<Generic<u8>>().predicate(&foreign(Comparison::Less)),
        "has no known order",
    );
    assert_matches::<Generic<u8>>(
        &Table::of(&documents),
        vec![
            (g.value.gt(1), &[1]),
            (g.span.start.lt(-1), &[1]),
            (g.path.starts_with("2") & g.id.gt("1"), &[1]),
            (foreign(Comparison::Equal).into(), &[1]),
        ],
    );
    assert!(
        Evaluator::of::<declarations::Opaque>()
            .column(&["any".into()])
            .unwrap()
            .is_dynamic()
    );
}

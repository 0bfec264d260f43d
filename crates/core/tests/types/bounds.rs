//! The limits of descriptions, for large types and for those that come from elsewhere.

use bonsaidb_core::internal::value::types::{DocumentType, Field, Others, Struct, Type, compare};
use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

use super::{described, serde};

fn is_valid(ty: Type) -> bool {
    DocumentType::new(1, ty, Vec::new()).check().is_ok()
}

fn lists(levels: usize, innermost: Type) -> Type {
    (0..levels).fold(innermost, |inner, _| Type::List(inner.into()))
}

fn size(ty: &Type) -> usize {
    1 + ty.children().map(size).sum::<usize>()
}

#[test]
fn a_foreign_description_is_checked() {
    let tuple = |length| Type::Tuple(vec![Type::Any; length]);
    let option = |inner: Type| Type::Option(inner.into());
    for valid in [
        lists(32, Type::Any),
        tuple(4095),
        lists(1, option(Type::Recursive(2))),
    ] {
        assert!(is_valid(valid));
    }
    let aliased = Field {
        aliases: vec!["a".into(); 5000],
        ..Field::default()
    };
    for invalid in [
        lists(33, Type::Any),
        tuple(4096),
        Type::Recursive(1),
        lists(1, Type::Recursive(0)),
        lists(1, Type::Recursive(2)),
        lists(1, option(Type::Recursive(1))),
        Type::Struct(Struct {
            fields: vec![aliased],
            ..Struct::default()
        }),
        Type::Struct(Struct {
            others: Others::Flattened(vec![tuple(4095)]),
            ..Struct::default()
        }),
    ] {
        assert!(!is_valid(invalid));
    }
}

#[test]
fn a_large_type_is_opaque_beyond_the_limits() {
    serde! {
        struct Four<T> { a: Vec<T>, b: Vec<T>, c: Vec<T>, d: Vec<T> }
    }
    type Wide = Four<Four<Four<Four<Four<Four<u8>>>>>>;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c")]
    struct Large {
        wide: Vec<Wide>,
    }
    assert!((4000..=4096).contains(&size(&described::<Large>())));
}

#[test]
fn the_comparison_of_cycles_of_different_lengths_ends() {
    let cycle = |length: u16| lists(length.into(), Type::Recursive(length));
    assert_eq!(compare(&cycle(31), &cycle(29)), []);
}

//! The differences that a comparison finds between two releases of a nested type, in both directions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use bonsaidb_core::internal::value::types::{Absent, Change, Type, compare};
use bonsaidb_core::schema::Collection;
use chrono::{DateTime, FixedOffset, Utc};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{definition, described, field, fields, serde};

serde! {
    struct A<T> { a: T }
    struct B<T> { b: T }
    struct Both<T> { a: u8, b: T }
    struct Swapped { b: u8, a: u8 }
    struct Aliased { #[serde(alias = "a")] b: Option<u8> }
    struct Zero { #[serde(default)] a: u8 }
    struct One { #[serde(default = "one")] a: u8 }
    enum Two { X, Y }
    enum Three { X, New, Y }
    enum Reversed { Y, X }
    enum Merged { #[serde(alias = "Y")] X }
    enum Catching { X, #[serde(other)] Y }
    enum Holding<T> { X(T), Y }
    struct Tree<T> { value: T, children: Vec<Self> }
    struct Retagged { value: u8, #[serde(default)] tags: Vec<String> }
    struct Shallow { value: u8, children: Vec<A<u8>> }
    #[serde(tag = "t")] enum Tagged<T> { X(T) }
    #[serde(untagged)] enum Untagged<T> { X(T) }
    struct Flat<T> { #[serde(flatten)] inner: T }
    struct Millis { #[serde(with = "chrono::serde::ts_milliseconds")] a: DateTime<Utc> }
    struct Seconds { #[serde(with = "chrono::serde::ts_seconds")] a: DateTime<Utc> }
    #[serde(transparent)] struct Custom(String);
}

fields! {
    #[serde(tag = "t")] enum TaggedA { X { a: Option<u8> } }
    #[serde(tag = "t")] enum TaggedB { X { b: Option<u8> } }
    #[serde(untagged)] enum UntaggedA { X { a: Option<u8> } }
    #[serde(untagged)] enum UntaggedB { X { b: Option<u8> } }
    struct FlatA { #[serde(flatten)] inner: A<Option<u8>> }
    struct FlatB { #[serde(flatten)] inner: B<Option<u8>> }
    struct FlatEnumA { #[serde(flatten)] inner: TaggedA }
    struct FlatEnumB { #[serde(flatten)] inner: TaggedB }
    struct FlatTwiceA { #[serde(flatten)] two: Two, #[serde(flatten)] inner: FlatEnumA }
    struct FlatTwiceB { #[serde(flatten)] inner: FlatEnumB, #[serde(flatten)] three: Three }
    struct FlatOptionA { #[serde(flatten)] inner: Option<A<Option<u8>>> }
    struct FlatOptionB { #[serde(flatten)] inner: Option<B<Option<u8>>> }
    struct FlatLoneA { #[serde(flatten)] two: Two, #[serde(flatten)] inner: Option<A<Option<u8>>> }
    struct FlatLoneB { #[serde(flatten)] two: Two, #[serde(flatten)] inner: Option<Aliased> }
    struct FlatMixedA { #[serde(flatten)] hidden: Flat<Two>, #[serde(flatten)] inner: FlatOptionA }
    struct FlatMixedB { #[serde(flatten)] hidden: Flat<Two>, #[serde(flatten)] inner: FlatOptionB }
    struct FlatTreeA { a: u8, #[serde(flatten)] inner: Holding<Box<FlatTreeA>> }
    struct FlatTreeB { a: u16, #[serde(flatten)] inner: Holding<Box<FlatTreeB>> }
    struct WithMillis { #[serde(with = "chrono::serde::ts_milliseconds")] a: DateTime<Utc> }
    struct WithSeconds { #[serde(with = "chrono::serde::ts_seconds")] a: DateTime<Utc> }
    struct WithMoved {
        #[serde(with = "moved")]
        #[fields(was_with = "chrono::serde::ts_seconds")]
        a: DateTime<Utc>,
    }
}

use chrono::serde::ts_seconds as moved;

const fn one() -> u8 {
    1
}

/// Each row has two releases of a type, what the second finds in values of the first, and the reverse.
macro_rules! rows {
    ($($name:ident: $old:ty, $new:ty => $forward:literal, $back:literal;)*) => {
        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "c")]
        struct Old {
            $($name: $old,)*
        }

        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "c")]
        struct New {
            $($name: $new,)*
        }

        const ROWS: &[(&str, [&str; 2])] = &[$((stringify!($name), [$forward, $back])),*];
    };
}

type Maybe = Option<u8>;

rows! {
    optional: A<u8>, Both<Maybe> => "b FieldAdded(Constant)", "b FieldRemoved";
    required: A<u8>, Both<u8> => "b FieldAdded(Error)", "b FieldRemoved";
    reordered: Both<u8>, Swapped => "", "";
    renamed: A<Maybe>, B<Maybe> => "a FieldReplaced(b)", "b FieldReplaced(a)";
    loudly: A<u8>, B<u8> => "a FieldRemoved, b FieldAdded(Error)",
        "b FieldRemoved, a FieldAdded(Error)";
    unrelated: A<Maybe>, B<Option<bool>> => "a FieldRemoved, b FieldAdded(Constant)",
        "b FieldRemoved, a FieldAdded(Constant)";
    aliased: A<Maybe>, Aliased => "b FieldRenamed(a)", "a FieldRenamedByWriter(b)";
    alias_gone: Aliased, B<Maybe> => "", "";
    default: Zero, One => "a DefaultChanged", "a DefaultChanged";
    wider: A<u8>, A<i16> => "a Widened", "a Narrowed";
    signed: A<u8>, A<i8> => "a Narrowed", "a Narrowed";
    float: A<u32>, A<f64> => "a Widened", "a Narrowed";
    option: A<u8>, A<Option<u16>> => "a Widened, a Widened", "a Narrowed, a Narrowed";
    kind: A<u8>, A<String> => "a KindChanged", "a KindChanged";
    uuid: A<Uuid>, A<String> => "a Widened", "a Narrowed";
    path: A<String>, A<std::path::PathBuf> => "", "";
    library: A<jiff::Timestamp>, A<DateTime<Utc>> => "", "";
    offset: A<DateTime<Utc>>, A<DateTime<FixedOffset>> => "a Widened", "a Narrowed";
    clock: A<SystemTime>, A<DateTime<FixedOffset>> => "a KindChanged", "a KindChanged";
    element: Vec<A<u8>>, Vec<A<u16>> => "a Widened", "a Narrowed";
    entry: BTreeMap<u8, A<u8>>, BTreeMap<u16, A<bool>> => " Widened, a KindChanged",
        " Narrowed, a KindChanged";
    position: (u8, u8), (u8, u16) => "1 Widened", "1 Narrowed";
    longer: (u8, u8), (u8, u8, u8) => " KindChanged", " KindChanged";
    array: [u8; 1], Vec<bool> => " Widened, 0 KindChanged", " Narrowed, 0 KindChanged";
    set: Vec<u8>, BTreeSet<u8> => " Narrowed", "";
    variant: Two, Three => "New VariantAdded", "New VariantRemoved";
    reversed: Two, Reversed => " VariantsReordered", " VariantsReordered";
    merged: Two, Merged => "X VariantRenamed(Y)", "Y VariantRenamedByWriter(X)";
    caught: Three, Catching => "New VariantCaptured", "New VariantAdded";
    content: Two, Holding<u8> => "X KindChanged", "X KindChanged";
    tagging: Holding<A<u8>>, Tagged<A<u8>> => " KindChanged", " KindChanged";
    recursive: Tree<u8>, Tree<u16> => "value Widened", "value Narrowed";
    uprooted: Tree<u8>, Retagged => "children FieldRemoved, tags FieldAdded(Constant)",
        "tags FieldRemoved, children FieldAdded(Error)";
    unfolded: Tree<u8>, Shallow =>
        "children.value FieldRemoved, children.children FieldRemoved, children.a FieldAdded(Error)",
        "children.a FieldRemoved, children.value FieldAdded(Error), \
         children.children FieldAdded(Error)";
    any: A<u8>, serde_json::Value => " Widened", " Narrowed";

    unseen_tagged: Tagged<A<Maybe>>, Tagged<B<Maybe>> => "", "";
    unseen_untagged: Untagged<A<Maybe>>, Untagged<B<Maybe>> => "", "";
    unseen_flat: Flat<A<Maybe>>, Flat<B<Maybe>> => "", "";
    unseen_with: Millis, Seconds => "", "";
    unseen_text: A<Custom>, A<Uuid> => "", "";
    unseen_set: A<Vec<u8>>, A<BTreeSet<u8>> => "", "";

    tagged: TaggedA, TaggedB => "X.a FieldReplaced(b)", "X.b FieldReplaced(a)";
    untagged: UntaggedA, UntaggedB => "X.a FieldReplaced(b)", "X.b FieldReplaced(a)";
    flat: FlatA, FlatB => "a FieldReplaced(b)", "b FieldReplaced(a)";
    flat_enum: FlatEnumA, FlatEnumB => "a FieldReplaced(b)", "b FieldReplaced(a)";
    flat_twice: FlatTwiceA, FlatTwiceB => "New VariantAdded, a FieldReplaced(b)",
        "b FieldReplaced(a), New VariantRemoved";
    flat_option: FlatOptionA, FlatOptionB => "a FieldReplaced(b)", "b FieldReplaced(a)";
    flat_lone: FlatLoneA, FlatLoneB => "b FieldRenamed(a)", "a FieldRenamedByWriter(b)";
    flat_mixed: FlatMixedA, FlatMixedB => "a FieldReplaced(b)", "b FieldReplaced(a)";
    flat_tree: FlatTreeA, FlatTreeB => "a Widened", "a Narrowed";
    with: WithMillis, WithSeconds => "a WithChanged(chrono::serde::ts_milliseconds)",
        "a WithChanged(chrono::serde::ts_seconds)";
    with_moved: WithSeconds, WithMoved => "", "";

    derive_tagged: Tagged<A<Maybe>>, TaggedA => "", "";
    derive_untagged: Untagged<A<Maybe>>, UntaggedA => "", "";
    derive_flat: Flat<A<Maybe>>, FlatA => "", "";
    derive_with: Seconds, WithSeconds => "", "";
}

fn differences(writer: &Type, reader: &Type) -> String {
    let found = compare(writer, reader);
    // A possible rename comes with the field that may have replaced the other.
    let is_rename = found
        .iter()
        .any(|one| matches!(one.change, Change::FieldReplaced(_)));
    let texts = found.iter().filter_map(|one| {
        let change = match &one.change {
            Change::FieldAdded(_) if is_rename => return None,
            Change::FieldAdded(Absent::Constant(_)) => "FieldAdded(Constant)".to_owned(),
            change => format!("{change:?}").replace('"', ""),
        };
        Some(format!("{} {change}", one.field()))
    });
    texts.collect::<Vec<_>>().join(", ")
}

#[test]
fn each_kind_of_change_is_found_in_both_directions() {
    let (old, new, mut wrong) = (described::<Old>(), described::<New>(), Vec::new());
    for (name, expected) in ROWS {
        let (old, new) = (&field(&old, name).ty, &field(&new, name).ty);
        let found = [differences(old, new), differences(new, old)];
        if found != *expected {
            wrong.push((name, found));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    for ty in [&old, &new] {
        assert_eq!([compare(ty, ty), compare(ty, &Type::Opaque)], [[], []]);
    }
}

#[test]
fn a_fingerprint_has_no_rust_names_order_of_fields_or_values_of_defaults() {
    macro_rules! fingerprint {
        ($ty:ty $(, $($argument:tt)*)?) => {{
            #[derive(Serialize, Deserialize, Collection)]
            #[collection(name = "c" $(, $($argument)*)?)]
            struct Holder($ty);
            u128::from_be_bytes(definition::<Holder>().document_type().fingerprint().0)
        }};
    }
    let both = fingerprint!(Both<u8>);
    // Databases have recorded it.
    assert_eq!(both, 0x2fde_4451_f049_2bd1_39c0_a151_d6b1_b34b);
    assert_eq!(both, fingerprint!(Swapped));
    assert_ne!(both, fingerprint!(Both<u16>));
    assert_ne!(both, fingerprint!(Both<u8>, removed = ["c"]));
    assert_eq!(fingerprint!(Zero), fingerprint!(One));
    assert_ne!(fingerprint!(Two), fingerprint!(Reversed));
}

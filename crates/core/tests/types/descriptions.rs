//! The description of each kind of type, as a field of a collection and below a struct without `Fields`.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, SystemTime};

use bonsaidb_core::internal::value::types::{Absent, Kind, Known, Type};
use bonsaidb_core::key::time::TimestampAsSeconds;
use bonsaidb_core::schema::{Collection, Ref, Schematic};
use chrono::{DateTime, Utc};
use rust_decimal::Decimal;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;
use uuid::Uuid;

use super::{definition, described, field, fields, serde, text};

serde! {
    struct Below<T> { a: T }
    struct UserId(Uuid);
    struct Tree { children: Vec<Self> }
    struct Rose(Vec<Self>);
    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct Audit { made_by: u32, at: Option<SystemTime> }
    #[serde(transparent)]
    struct Title(String);
    #[derive(PartialEq, Eq, PartialOrd, Ord)]
    #[serde(try_from = "String")]
    struct Code(String);
    struct Link { to: Code, clicks: u32 }
    enum Status { #[serde(alias = "Blocked")] Open, Done, #[serde(other)] Unknown }
    enum Event { Paid(Decimal), Moved(Uuid, u32), Edited { by: u8 } }
    enum Expression { Not(Box<Self>), And { all: Vec<Self> }, True }
    #[serde(tag = "type")]
    enum Tagged { Cash, #[serde(alias = "Bank")] Card { at: SystemTime } }
    #[serde(tag = "type")]
    enum TaggedOther { Cash, #[serde(other)] Unknown }
    #[serde(tag = "t", content = "c")]
    enum Adjacent { Count(u32), Nothing }
    #[serde(tag = "type")]
    struct TaggedStruct { a: u32 }
    #[serde(untagged)]
    enum Untagged { Number(u32), Full(Below<u8>) }
    struct Alias { #[serde(alias = "A", alias = "z")] a: u32, b: u32 }
    struct Constant { #[serde(default)] a: u32 }
    struct Computed { #[serde(default = "next")] a: u32 }
    struct Sparse { #[serde(default, skip_serializing_if = "Vec::is_empty")] a: Vec<u8> }
    struct WriteOnly { #[serde(skip_deserializing)] a: u32 }
    struct Millis { #[serde(with = "chrono::serde::ts_milliseconds")] a: DateTime<Utc> }
    struct Unwraps { #[serde(deserialize_with = "unwraps")] a: u32 }
    struct Flat { #[serde(flatten)] a: Below<u8> }
    struct FlatMap { #[serde(flatten)] a: BTreeMap<String, Json> }
}

fields! {
    #[serde(tag = "type", rename_all = "lowercase")]
    enum DerivedTagged {
        Cash,
        #[serde(alias = "bank")]
        Card { number: u64, #[serde(default = "next")] serial: u32, at: Option<SystemTime> },
        Chain(Below<u8>),
        #[serde(skip)]
        Never,
        #[serde(other)]
        Unknown,
    }
    #[serde(untagged)]
    enum DerivedUntagged { Number(u32), Pair(u8, u8), Again(Box<Self>) }
    struct DerivedFlat { own: u8, #[serde(flatten)] inner: Constant, next: Option<Box<Self>> }
    struct DerivedExtras { own: u8, #[serde(flatten)] extras: BTreeMap<String, Json> }
    #[serde(transparent)]
    struct DerivedTitle(String);
    struct DerivedGeneric<T> { a: Option<T> }
    #[serde(from = "u8")]
    struct DerivedFrom { a: String }
    struct DerivedSkips {
        #[serde(skip)] a: u8,
        #[serde(skip_serializing, default)] b: u8,
        #[serde(rename(serialize = "new", deserialize = "old"))] c: u8,
    }
}

impl TryFrom<String> for Code {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.starts_with('#').then_some(Self(text)).ok_or("no code")
    }
}

impl From<u8> for DerivedFrom {
    fn from(number: u8) -> Self {
        Self {
            a: number.to_string(),
        }
    }
}

fn next() -> u32 {
    static LAST: AtomicU32 = AtomicU32::new(0);
    LAST.fetch_add(1, Ordering::Relaxed)
}

#[allow(clippy::unnecessary_wraps)]
fn unwraps<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    Ok(u32::deserialize(from).unwrap())
}

/// Each row has a type, its description, and that below a plain struct if it is another.
macro_rules! rows {
    ($($name:ident: $ty:ty => $text:literal $(or $below:literal)?;)*) => {
        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "all")]
        struct All {
            $(#[references(unchecked)] $name: Below<$ty>,)*
        }

        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "direct")]
        struct Direct {
            $(#[references(unchecked)] $name: $ty,)*
        }

        const ROWS: &[(&str, &[&str])] = &[$((stringify!($name), &[$text $(, $below)?])),*];
    };
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "users", primary_key = Uuid)]
struct User;

rows! {
    small: u32 => "Unsigned(32)";
    wide: i128 => "Signed(128)";
    float: f32 => "Float(32)";
    string: String => "Text";
    optional: Option<Uuid> => "Option<Uuid>";
    twice: Option<Option<bool>> => "Option<Option<Bool>>";
    list: Vec<String> => "List<Text>";
    array: [u8; 2] => "(Unsigned(8), Unsigned(8))";
    tuple: (Uuid, f64) => "(Uuid, Float(64))";
    set: HashSet<u32> => "Set<Unsigned(32)>" or "List<Unsigned(32)>";
    map: HashMap<Uuid, Vec<Decimal>> => "Map<Uuid, List<Decimal>>";
    json: Json => "Any";
    path: std::path::PathBuf => "Path";
    address: IpAddr => "Address";
    system_time: SystemTime => "Instant";
    duration: Duration => "Duration";
    timestamp: jiff::Timestamp => "Instant";
    utc: DateTime<Utc> => "Instant";
    seconds: TimestampAsSeconds => "Instant";
    date: jiff::civil::Date => "Date";
    offset: time::OffsetDateTime => "OffsetInstant";
    newtype: UserId => "Uuid";
    reference: Option<Ref<User>> => "Option<Uuid>";
    title: Title => "Custom(Text)";
    code: Option<Code> => "Option<Custom(Text)>";
    non_zero: std::num::NonZeroU32 => "Unsigned(32)";
    link: Link => "{to: Custom(Text), clicks~: Unsigned(32)}";
    by_code: BTreeMap<Code, u32> => "Map<Custom(Text), Unsigned(32)>"
        or "Map<Custom(Text), Opaque>";
    audit: Option<Box<Audit>> => "Option<{madeBy: Unsigned(32), at?: Option<Instant>, Denied}>";
    tree: Tree => "{children: List<Recursive(2)>}";
    trees: Vec<Tree> => "List<{children: List<Recursive(2)>}>";
    rose: Rose => "List<Recursive(1)>";
    status: Status => "[Open|Blocked Unit, Done Unit, Unknown Unit, ..]";
    generic: Below<Below<u8>> => "{a: {a: Unsigned(8)}}";
    events: Vec<Event> =>
        "List<[Paid Decimal, Moved (Uuid, Unsigned(32)), Edited {by: Unsigned(8)}]>";
    expression: Expression => "[Not Recursive(1), And {all: List<Recursive(3)>}, True Unit]";
    alias: Alias => "{a|A|z: Unsigned(32), b: Unsigned(32)}";
    constant: Constant => "{a?: Unsigned(32)}";
    computed: Computed => "{a!: Unsigned(32)}";
    sparse: Sparse => "{a?: List<Unsigned(8)>}";
    write_only: WriteOnly => "{}";
    millis: Millis => "{a: Custom(Integer)}";
    unwraps: Unwraps => "{a: Opaque}";
    flat: Flat => "Opaque";
    flat_map: FlatMap => "Opaque";
    tagged: Tagged => "type[Cash Opaque, Card|Bank Opaque]";
    tagged_other: TaggedOther => "Opaque";
    adjacent: Adjacent => "t/c[Count Custom(Integer), Nothing Unit]";
    tagged_struct: TaggedStruct => "{a: Unsigned(32)}";
    untagged: Untagged => "Opaque";
    derived_tagged: DerivedTagged => "type[cash Unit, card|bank {number: Unsigned(64), \
        serial!: Unsigned(32), at?: Option<Instant>}, chain {a: Unsigned(8)}, unknown Unit, ..]"
        or "Opaque";
    derived_flat: DerivedFlat => "{own: Unsigned(8), a?: Unsigned(32), next?: Option<Recursive(2)>}"
        or "Opaque";
    derived_extras: DerivedExtras => "{own: Unsigned(8), ..Map<Text, Any>}" or "Opaque";
    derived_title: DerivedTitle => "Text" or "Custom(Text)";
    derived_generic: DerivedGeneric<Uuid> => "{a?: Option<Uuid>}";
    derived_from: DerivedFrom => "Custom(Integer)";
    derived_skips: DerivedSkips => "{b?: Unsigned(8), new|old: Unsigned(8)}"
        or "{b?: Unsigned(8), old: Unsigned(8)}";
}

#[test]
fn each_kind_of_type_is_described_as_far_as_serde_shows_it() {
    let (direct, all, mut wrong) = (described::<Direct>(), described::<All>(), Vec::new());
    for (name, expected) in ROWS {
        let below = &field(&all, name).ty;
        let found = [&field(&direct, name).ty, &field(below, "a").ty].map(text);
        if found != [expected[0], expected[expected.len() - 1]] {
            wrong.push((name, found));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    let decimal = field(&direct, "map")
        .ty
        .children()
        .nth(1)
        .unwrap()
        .children()
        .next()
        .unwrap();
    assert_eq!(
        *decimal,
        Type::Known(Known::Decimal, Type::Custom(Kind::Text).into())
    );
}

#[test]
fn a_cycle_that_consumes_no_value_is_cut() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c")]
    struct Holder {
        a: Vec<DerivedUntagged>,
    }
    assert_eq!(
        text(&described::<Holder>()),
        "{a: List<_[Number Unsigned(32), Pair (Unsigned(8), Unsigned(8)), Again Opaque]>}"
    );
}

#[test]
fn a_table_does_not_count_against_a_deserialize_by_hand() {
    #[derive(Serialize, Collection)]
    #[collection(name = "c")]
    struct ByHand {
        other: String,
    }

    impl<'de> Deserialize<'de> for ByHand {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            Below::<String>::deserialize(from).map(|below| Self { other: below.a })
        }
    }
    assert_eq!(text(&described::<ByHand>()), "{a: Text}");
}

#[test]
fn a_struct_that_lists_no_names_hides_them() {
    struct Names;

    impl<'de> serde::de::Visitor<'de> for Names {
        type Value = Unlisted;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("a struct")
        }

        fn visit_map<A: serde::de::MapAccess<'de>>(self, mut map: A) -> Result<Unlisted, A::Error> {
            let entry = map.next_entry::<String, u8>()?;
            Ok(Unlisted {
                a: entry.map(|(_, a)| a),
            })
        }
    }

    #[derive(Serialize, Collection)]
    #[collection(name = "c")]
    struct Unlisted {
        a: Option<u8>,
    }

    impl<'de> Deserialize<'de> for Unlisted {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            from.deserialize_struct("Unlisted", &[], Names)
        }
    }
    assert_eq!(text(&described::<Unlisted>()), "{Hidden}");
}

#[test]
fn defaults_are_constant_or_computed() {
    fn unordered() -> HashMap<u8, HashSet<u8>> {
        (0..20).map(|key| (key, (0..20).collect())).collect()
    }
    fn today() -> jiff::civil::Date {
        jiff::civil::date(2030, 1, 1)
    }

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c")]
    struct Defaults {
        required: (Status, SystemTime, Tagged, Flat),
        none: Option<SystemTime>,
        #[serde(default)]
        zero: u8,
        #[serde(default)]
        epoch: DateTime<Utc>,
        #[serde(default = "unordered")]
        unordered: HashMap<u8, HashSet<u8>>,
        #[serde(default = "today")]
        clock: jiff::civil::Date,
        #[serde(default = "Uuid::now_v7")]
        id: Uuid,
        #[serde(with = "chrono::serde::ts_seconds_option")]
        #[fields(was_with = "first", was_with = "second")]
        with: Option<DateTime<Utc>>,
    }
    let ty = described::<Defaults>();
    let absent = |name| field(&ty, name).absent;
    assert_eq!(["required", "with"].map(absent), [Absent::Error; 2]);
    assert_eq!(["clock", "id"].map(absent), [Absent::Computed; 2]);
    assert!(matches!(absent("epoch"), Absent::Constant(Some(_))));
    assert_eq!(
        field(&ty, "with").with,
        ["chrono::serde::ts_seconds_option", "first", "second"]
    );
    // Databases have recorded these hashes.
    assert_eq!(
        ["none", "zero", "unordered"].map(absent),
        [
            0x9cd1_90f8_3ecf_ce12,
            0xaf63_ad4c_8601_9caf,
            0xb919_5330_ae50_79a3
        ]
        .map(|hash| Absent::Constant(Some(hash)))
    );
}

#[test]
fn the_defaults_of_standard_types_are_those_that_a_trace_finds() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c")]
    struct Standard {
        #[serde(default)]
        a: (),
        #[serde(default)]
        b: bool,
        #[serde(default)]
        c: char,
        #[serde(default)]
        d: String,
        #[serde(default)]
        e: f32,
        #[serde(default)]
        f: i64,
        #[serde(default)]
        g: Option<Audit>,
        #[serde(default)]
        h: Vec<u8>,
        #[serde(default)]
        i: HashSet<u8>,
        #[serde(default)]
        j: BTreeMap<u8, u8>,
        #[serde(default)]
        k: [u8; 2],
    }
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c")]
    struct Traced(Below<Standard>);

    let (direct, traced) = (described::<Standard>(), described::<Traced>());
    for name in "a b c d e f g h i j k".split(' ') {
        let absent = [&direct, &field(&traced, "a").ty].map(|ty| field(ty, name).absent);
        assert_eq!(absent[0], absent[1], "{name}");
    }
}

#[test]
fn a_generated_id_is_computed_beside_a_field_without_an_example() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c")]
    struct Coded {
        code: Code,
        #[serde(default = "Uuid::now_v7")]
        id: Uuid,
    }
    assert_eq!(
        text(&described::<Coded>()),
        "{code: Custom(Text), id!: Uuid}"
    );
}

#[test]
fn previous_versions_are_described() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c", previous = [_, Constant])]
    struct Third(u32);

    impl From<Constant> for Third {
        fn from(previous: Constant) -> Self {
            Self(previous.a)
        }
    }
    let third = definition::<Third>();
    let texts = [0, 1, 2, 3].map(|version| third.previous_type(version).as_ref().map(text));
    assert_eq!(texts, [None, None, Some("{a?: Unsigned(32)}".into()), None]);
    assert_eq!(text(&third.document_type().contents), "Unsigned(32)");
}

#[test]
fn another_format_is_opaque() {
    type Other = bonsaidb_core::serialization::DefaultFormat;

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c", serialization = Other)]
    struct Custom {
        a: u8,
    }
    assert_eq!(described::<Custom>(), Type::Opaque);
}

#[test]
fn a_removed_field_must_be_gone() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "c", removed = ["tel", "items.price"])]
    struct Order {
        items: Vec<Alias>,
        event: Option<Event>,
        tree: Tree,
    }
    assert_eq!(
        definition::<Order>().document_type().removed,
        ["tel", "items.price"]
    );
    for paths in [
        &["items"],
        &["items.z"],
        &["event.Edited.by"],
        &["tree.children.children.children"],
        &["a..b"],
    ] {
        let mut schematic = Schematic::from_schema::<Order>().unwrap();
        let error = schematic.define_removed_fields::<Order>(paths).unwrap_err();
        assert!(
            error.to_string().contains(&format!("lists `{}`", paths[0])),
            "{error}"
        );
    }
}

//! Tests of lossless JSON: round trips, patches and errors.

use std::collections::BTreeMap;
use std::fmt::Debug;

use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use serde::Deserialize;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::*;

/// All of serde's data model. Values are compared by `Debug`, which distinguishes `-0.0` from `0.0`, and treats NaN as
/// equal to itself.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(clippy::option_option)]
enum Any {
    Unit,
    Nothing(()),
    Floats(f32, f64),
    Wide {
        signed: i128,
        unsigned: u128,
    },
    Text(String, char),
    Bytes(arc_bytes::serde::Bytes),
    Maybe(Option<Option<()>>, Option<f64>),
    #[serde(rename = "$some")]
    Optional(Option<Box<Self>>),
    List(Vec<Self>),
    ByName(BTreeMap<String, Self>),
    ByNumber(BTreeMap<i64, Self>),
    ByOption(BTreeMap<Option<bool>, Self>),
    ByTuple(BTreeMap<(u8, String), Self>),
    Tagged(Tagged),
    Free(Option<Value>),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Measured { value: Option<f64> },
    Counted { counts: BTreeMap<u8, u8> },
}

fn name() -> impl Strategy<Value = String> {
    "\\$(bytes|map|number|some|ref)|NaN|inf|00ff|[a-c\"\\\\\n]{0,2}"
}

fn free() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        name().prop_map(Value::from),
        any::<f64>().prop_map(Value::from)
    ];
    leaf.prop_recursive(3, 8, 2, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(Value::from),
            btree_map(name(), inner, 0..3).prop_map(Value::from_iter),
        ]
    })
}

fn value() -> impl Strategy<Value = Any> {
    let float = || prop::num::f64::ANY;
    let leaf = prop_oneof![
        Just(Any::Unit),
        Just(Any::Nothing(())),
        (prop::num::f32::ANY, float()).prop_map(|(small, large)| Any::Floats(small, large)),
        any::<(i128, u128)>().prop_map(|(signed, unsigned)| Any::Wide { signed, unsigned }),
        (name(), any::<char>()).prop_map(|(text, letter)| Any::Text(text, letter)),
        vec(any::<u8>(), 0..3).prop_map(|bytes| Any::Bytes(bytes.into())),
        (any::<Option<Option<()>>>(), option::of(float())).prop_map(|(a, b)| Any::Maybe(a, b)),
        option::of(float()).prop_map(|value| Any::Tagged(Tagged::Measured { value })),
        btree_map(0..9_u8, 0..9_u8, 0..2)
            .prop_map(|counts| Any::Tagged(Tagged::Counted { counts })),
        option::of(free()).prop_map(Any::Free),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            option::of(inner.clone().prop_map(Box::new)).prop_map(Any::Optional),
            vec(inner.clone(), 0..3).prop_map(Any::List),
            btree_map(name(), inner.clone(), 0..3).prop_map(Any::ByName),
            btree_map(any::<i64>(), inner.clone(), 0..3).prop_map(Any::ByNumber),
            btree_map(any::<Option<bool>>(), inner.clone(), 0..3).prop_map(Any::ByOption),
            btree_map((0..9_u8, name()), inner, 0..3).prop_map(Any::ByTuple),
        ]
    })
}

fn text<T: Serialize + DeserializeOwned>(value: &T) -> String {
    let mut json = Vec::new();
    write(value, &mut json).unwrap();
    String::from_utf8(json).unwrap()
}

fn error<T: Serialize + DeserializeOwned + Debug>(json: &str) -> String {
    read::<T>(json.as_bytes()).unwrap_err().to_string()
}

#[derive(Debug, Serialize, Deserialize)]
struct Numbered {
    number: u8,
    rest: Any,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn every_value_round_trips_and_survives_a_patch_of_another_field(rest in value()) {
        let mut value = Numbered { number: 1, rest };
        let json = text(&value);
        let back = read::<Numbered>(json.as_bytes()).unwrap();
        prop_assert_eq!(format!("{:?}", back.value), format!("{value:?}"), "{}", json);
        prop_assert!(back.ignored.is_empty());

        let patched = patch(&value, br#"{"number": 2}"#).unwrap();
        value.number = 2;
        prop_assert_eq!(format!("{patched:?}"), format!("{value:?}"));
    }
}

#[test]
fn only_values_that_need_a_form_have_one() {
    let ordinary = (
        0.1_f32,
        u128::MAX,
        Some(1),
        BTreeMap::from([(1, 'a')]),
        json!({"$ref": "x"}),
    );
    assert_eq!(text(&ordinary), serde_json::to_string(&ordinary).unwrap());
    assert_eq!(text(&f64::NEG_INFINITY), r#"{"$number":"-inf"}"#);
    assert_eq!(text(&Some(Some(()))), r#"{"$some":{"$some":null}}"#);
    let grid = BTreeMap::from([((1, 2), 3), ((4, 5), 6)]);
    assert_eq!(text(&grid), r#"{"$map":[[[1,2],3],[[4,5],6]]}"#);
    let raw = read::<Vec<Box<RawValue>>>(b"[{\"a\":\n1.50}]")
        .unwrap()
        .value;
    assert_eq!(text(&raw), r#"[{"a": 1.50}]"#);
}

#[test]
fn a_form_that_the_type_cannot_hold_is_read_literally() {
    for object in [
        json!({"$number": "NaN"}),
        json!({"$number": "5"}),
        json!({"$bytes": "00"}),
        json!({"$some": null}),
        json!({"$map": [["a", 1]]}),
        json!({"$map": [[[1], 1]]}),
    ] {
        let json = object.to_string();
        assert_eq!(read::<Value>(json.as_bytes()).unwrap().value, object);
    }
}

#[test]
fn a_number_is_refused_where_it_would_change() {
    assert_eq!(error::<f32>("1e39"), "json: the number is out of range");
    assert_eq!(error::<f64>("1e999"), "json: the number is out of range");
    assert!(read::<Value>(b"18446744073709551617").is_err());
    assert_eq!(read::<Value>(b"100000000000000000000").unwrap().value, 1e20);
}

#[test]
fn errors_and_ignored_fields_have_their_path() {
    let wrong = r#"{"number": 1, "rest": {"List": ["Unit", {"Wide": {"signed": "x"}}]}}"#;
    assert_eq!(
        error::<Numbered>(wrong),
        r#"json: rest.List[1].Wide.signed: invalid type: string "x", expected i128"#
    );
    assert_eq!(
        error::<Numbered>(r#"{"number": 1}"#),
        "json: missing field `rest`"
    );
    assert!(error::<Numbered>(r#"[1, "Unit"]"#).contains("a list"));
    assert!(error::<Value>(&("[".repeat(9_999) + &"]".repeat(9_999))).contains("too deep"));

    let json =
        br#"{"nummer": 1, "number": 1, "rest": {"Wide": {"signed": 1, "unsigned": 2, "x": 3}}}"#;
    assert_eq!(
        read::<Numbered>(json).unwrap().ignored,
        ["nummer", "rest.Wide.x"]
    );
}

#[test]
fn patches_follow_rfc_7396() {
    let merged =
        |value: Value, change: Value| patch(&value, change.to_string().as_bytes()).unwrap();
    assert_eq!(
        merged(
            json!({"a": "b", "c": {"d": "e", "f": "g"}, "n": null}),
            json!({"a": "z", "c": {"f": null}})
        ),
        json!({"a": "z", "c": {"d": "e"}, "n": null})
    );
    assert_eq!(
        merged(json!([1]), json!({"a": {"b": null, "c": 1}})),
        json!({"a": {"c": 1}})
    );
    assert_eq!(merged(json!({"a": 1}), json!([2])), json!([2]));
}

#[test]
fn a_patch_switches_variants_and_refuses_unknown_fields() {
    let rest = Any::Wide {
        signed: 1,
        unsigned: 2,
    };
    let value = Numbered { number: 1, rest };
    let switched = patch(&value, br#"{"rest": {"Text": ["a", "b"]}}"#).unwrap();
    assert_eq!(text(&switched.rest), r#"{"Text":["a","b"]}"#);
    let typo = patch(&value, br#"{"nummer": 2}"#).unwrap_err();
    assert_eq!(typo.to_string(), "json: nummer: there is no such field");
    let typo = patch(&value, br#"{"nummer": null}"#).unwrap_err();
    assert_eq!(typo.to_string(), "json: nummer: there is no such field");
    let typo = patch(&value, br#"{"$incremnt": {"number": 1}}"#).unwrap_err();
    assert_eq!(
        typo.to_string(),
        "json: $incremnt: there is no such operator or field"
    );

    let grid = BTreeMap::from([((1, 2), 3), ((4, 5), 6)]);
    let changed = patch(&grid, br#"{"$map": [[[1, 2], 7]]}"#).unwrap();
    assert_eq!(changed, BTreeMap::from([((1, 2), 7), ((4, 5), 6)]));
}

#[test]
fn a_patch_leaves_what_looks_like_a_form_in_other_fields() {
    let before = json!({"a": {"$bytes": "00"}});
    for form in [json!({"$bytes": "01"}), json!([{"$number": "inf"}])] {
        let after = patch(&before, json!({"b": form}).to_string().as_bytes()).unwrap();
        assert_eq!(after, json!({"a": {"$bytes": "00"}, "b": form}));
    }
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    ById(BTreeMap<u32, u8>),
    ByName(BTreeMap<String, u8>),
    List(Vec<u32>),
    Bytes(arc_bytes::serde::Bytes),
    Float(f32),
}

#[test]
fn untagged_values_round_trip_as_their_variant() {
    for value in [
        Untagged::ById([(1, 1)].into()),
        Untagged::ByName([("1".to_owned(), 1)].into()),
        Untagged::List(vec![1]),
        Untagged::Bytes(vec![1].into()),
        Untagged::Float(7.038_531e-26),
    ] {
        let mut json = Vec::new();
        write(&value, &mut json).unwrap();
        assert_eq!(read::<Untagged>(&json).unwrap().value, value);
    }
}

#[test]
fn the_deepest_stored_value_is_read() {
    let deep = (0..256).fold(json!(1), |inner, _| json!([inner]));
    let mut json = Vec::new();
    write(&deep, &mut json).unwrap();
    assert_eq!(read::<Value>(&json).unwrap().value, deep);
}

#[test]
fn unknown_fields_of_a_tagged_enum_are_named() {
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "t")]
    enum Tagged {
        A {
            #[serde(alias = "ex")]
            x: u8,
            #[serde(default, skip_serializing_if = "Vec::is_empty")]
            tags: Vec<u8>,
        },
    }
    let tagged = read::<Tagged>(br#"{"t": "A", "ex": 1, "tags": [], "ntoe": "lost"}"#).unwrap();
    assert_eq!(tagged.ignored, ["ntoe"]);
    assert!(patch(&tagged.value, br#"{"typo": 2}"#).is_err());
    assert!(patch(&tagged.value, br#"{"tags": []}"#).is_ok());
}

#[test]
fn children_keep_their_text() {
    let children = |json: &'static str| {
        let children = Json::parse(json.as_bytes()).unwrap().children();
        children.map(Json::as_str).collect::<Vec<_>>()
    };
    assert_eq!(
        children(" [ 1.50 ,\"\\\"],é\",[ ],\r\n\t{\"a\":[2]},null,1e999]\n"),
        ["1.50", r#""\"],é""#, "[ ]", r#"{"a":[2]}"#, "null", "1e999"]
    );
    assert_eq!(
        children(r#"{ "a" : true,"":-0}"#),
        [r#""a""#, "true", r#""""#, "-0"]
    );
    for empty in ["[]", "[ ]", "{ }", "1", r#""[1]""#] {
        assert!(children(empty).is_empty(), "{empty}");
    }
}

#[test]
fn syntax_errors_are_those_of_serde_json() {
    for json in [
        &b""[..],
        b"[1,]",
        b"{1:2}",
        b"1 2",
        b"\x0c1",
        b" [\n\"\xff\", 1] \n",
    ] {
        let expected = serde_json::from_slice::<&RawValue>(json).unwrap_err();
        assert_eq!(
            Json::parse(json).unwrap_err().to_string(),
            format!("json: {expected}")
        );
    }
}

/// Regression: the form became `null` when another field kept the document from being read literally.
#[test]
fn a_form_that_its_field_cannot_hold_is_refused() {
    #[derive(Debug, Default, Serialize, Deserialize)]
    struct Mixed {
        float: f64,
        free: Value,
    }

    let json = br#"{"float": {"$number": "inf"}, "free": {"$number": "inf"}}"#;
    for result in [
        read(json).map(|read| read.value),
        patch(&Mixed::default(), json),
    ] {
        assert!(result.unwrap_err().to_string().contains("cannot hold"));
    }
}

/// JSON text with arbitrary whitespace, and with brackets and escapes inside its strings.
fn json_text() -> impl Strategy<Value = String> {
    const STRING: &str = r#""([\[\]{},: é]|\\["\\n]|\\ud800){0,4}""#;
    const SPACE: &str = "[ \t\r\n]{0,2}";
    fn padded(text: impl Strategy<Value = String>) -> impl Strategy<Value = String> {
        (SPACE, text, SPACE).prop_map(|(before, text, after)| before + &text + &after)
    }
    let number = r"-?(0|[1-9][0-9]{0,40})(\.[0-9]{1,3})?([eE][+-]?[0-9]{1,3})?";
    let leaf = prop_oneof![STRING, number, r"null|true|false|\[ \]|\{ \}"];
    padded(leaf).prop_recursive(4, 24, 4, |inner| {
        let entry = (padded(STRING), inner.clone()).prop_map(|(key, value)| key + ":" + &value);
        padded(prop_oneof![
            vec(inner, 0..4).prop_map(|items| format!("[{}]", items.join(","))),
            vec(entry, 0..4).prop_map(|entries| format!("{{{}}}", entries.join(","))),
        ])
    })
}

/// The children of an array or object, as `serde_json` splits them.
struct RawChildren;

impl<'de> Visitor<'de> for RawChildren {
    type Value = Vec<&'de RawValue>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an array or object")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| items.next_element().transpose()).collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut children = Vec::new();
        while let Some((key, value)) = entries.next_entry::<&RawValue, &RawValue>()? {
            children.extend([key, value]);
        }
        Ok(children)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn children_are_those_of_serde_json(text in json_text()) {
        let raw = serde_json::from_str::<&RawValue>(&text).unwrap();
        let mut pending = vec![(Json::parse(text.as_bytes()).unwrap(), raw)];
        while let Some((json, raw)) = pending.pop() {
            prop_assert_eq!(json.as_str(), raw.get());
            let expected =
                serde::Deserializer::deserialize_any(raw, RawChildren).unwrap_or_default();
            prop_assert_eq!(json.children().count(), expected.len());
            pending.extend(json.children().zip(expected));
        }
    }
}

//! Tests that paths follow serde's attributes, and that filters see the decoded value, whatever is stored.

use std::collections::BTreeMap;

use bonsaidb_core::field::{Fields, root};
use bonsaidb_core::internal::expr::syntax::Segment;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::serialization::to_vec;
use serde::de::value::MapAccessDeserializer;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Table, assert_matches, assert_refused};

#[test]
fn names_are_those_that_serde_writes() {
    macro_rules! check {
        ($($rule:literal)*) => {$({
            #[derive(Serialize, Fields)]
            #[serde(rename_all = $rule, rename_all_fields = $rule)]
            enum Renamed {
                HttpV2OK {
                    first_2nd_x: u8,
                    r#type: u8,
                    #[serde(rename(serialize = "a b"))] own: u8
                },
            }
            let json = serde_json::to_value(
                Renamed::HttpV2OK { first_2nd_x: 1, r#type: 1, own: 1 }
            ).unwrap();
            let variant = &root::<Renamed>().HttpV2OK;
            for path in [variant.first_2nd_x.path(), variant.r#type.path(), variant.own.path()] {
                let [Segment::Name(outer), Segment::Name(inner)] = &*path else {
                    panic!("{path:?}")
                };
                assert_eq!(json[outer][inner], 1, "{path:?} in {json}");
            }
        })*};
    }
    check!(
        "lowercase" "UPPERCASE" "PascalCase" "camelCase" "snake_case"
            "SCREAMING_SNAKE_CASE" "kebab-case" "SCREAMING-KEBAB-CASE"
    );
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
struct Post {
    #[serde(flatten)]
    audit: Audit,
    body: Body,
    loose: Loose,
    #[serde(skip)]
    _cache: u8,
    #[serde(flatten)]
    extra: BTreeMap<String, u8>,
}

#[derive(Serialize, Deserialize, Fields)]
struct Audit {
    author: Name,
}

#[derive(Serialize, Deserialize, Fields)]
#[serde(transparent)]
struct Name {
    text: String,
}

#[derive(Serialize, Deserialize, Fields)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Body {
    Text { text: String, size: u8 },
    Image { size: u8 },
    Quote(Audit),
}

#[derive(Serialize, Deserialize, Fields)]
#[serde(untagged)]
enum Loose {
    Number { value: u8 },
    Word { value: String },
    Nothing,
}

#[test]
fn inline_members_are_found_by_both_spellings() {
    let audit = |name: &str| Audit {
        author: Name { text: name.into() },
    };
    let post = |name: &str, body, loose| Post {
        audit: audit(name),
        body,
        loose,
        _cache: 0,
        extra: [(name.into(), 1)].into(),
    };
    let table = Table::of(&[
        post(
            "ann",
            Body::Text {
                text: "hi".into(),
                size: 2,
            },
            Loose::Number { value: 1 },
        ),
        post(
            "bob",
            Body::Image { size: 2 },
            Loose::Word {
                value: "one".into(),
            },
        ),
        post("cy", Body::Quote(audit("ann")), Loose::Nothing),
    ]);
    let p = root::<Post>();
    assert_matches::<Post>(
        &table,
        vec![
            (
                p.audit.author.text.eq("bob") & p.audit.eq(audit("bob")),
                &[1],
            ),
            (p.body.Image.size.eq(2), &[1]),
            (p.body.Text.text.eq("hi") | p.body.Quote.exists(), &[0, 2]),
            (p.loose.Word.exists() | p.loose.eq(Loose::Nothing), &[1, 2]),
            (p.extra.len().eq(1) & p.extra.contains_key("cy"), &[2]),
        ],
    );
    #[cfg(feature = "json")]
    super::text::check::<Post>(
        &table,
        &[
            ("author > 'b' && bob == 1", &[1]),
            ("body.size == 2", &[0, 1]),
            ("body::image.size == 2 && body.kind == 'image'", &[1]),
            ("body.text == 'hi' || body.author == 'ann'", &[0, 2]),
            ("!body::image.is_missing()", &[1]),
            ("loose.value in [1, 'one']", &[0, 1]),
        ],
        &[
            ("body.szie == 2", "did you mean `size`?"),
            ("body::imge.size == 2", "did you mean `image`?"),
            ("body::image", "test whether it `is_missing()`"),
            ("loose.valeu == 2", "did you mean `value`?"),
            ("body.kind == 'video'", "unknown variant"),
            ("_cache == 0", "is not stored"),
        ],
    );
}

#[cfg(feature = "json")]
#[test]
fn the_variants_of_a_flattened_enum_are_suggested() {
    #[derive(Serialize, Deserialize, Fields)]
    struct Upload {
        #[serde(flatten)]
        body: Body,
    }
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "mails")]
    struct Mail {
        upload: Upload,
    }
    let body = Body::Image { size: 2 };
    let upload = Upload { body };
    super::text::check::<Mail>(
        &Table::of(&[Mail { upload }]),
        &[("upload::image.size == 2", &[0])],
        &[("upload::imge.size == 2", "did you mean `image`?")],
    );
}

#[derive(Serialize, Deserialize)]
struct Old {
    number: u32,
    former: u8,
}

fn old() -> Table {
    Table::new(
        [1, 2]
            .map(|n| {
                to_vec(&Old {
                    number: n.into(),
                    former: n,
                })
                .unwrap()
            })
            .into(),
    )
}

fn doubled<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    Ok(u32::deserialize(from)? * 2)
}

#[test]
fn defaults_aliases_and_functions_apply() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "new")]
    struct New {
        #[serde(alias = "former")]
        renamed: Option<u8>,
        #[serde(default = "seven")]
        defaulted: Option<u8>,
        added: Option<u8>,
        #[serde(deserialize_with = "doubled")]
        number: u32,
    }
    #[allow(clippy::unnecessary_wraps)]
    fn seven() -> Option<u8> {
        Some(7)
    }

    let n = root::<New>();
    assert_matches::<New>(
        &old(),
        vec![
            (n.renamed.eq(2), &[1]),
            (n.defaulted.eq(7), &[0, 1]),
            (n.added.is_none(), &[0, 1]),
            (n.number.eq(2), &[0]),
        ],
    );
}

#[test]
fn conversions_of_the_whole_document_apply() {
    macro_rules! doubling {
        ($name:ident, $(#[$attribute:meta])*) => {
            #[derive(Serialize, Collection)]
            #[collection(name = "new")]
            $(#[$attribute])*
            struct $name { number: u32 }

            impl From<Old> for $name {
                fn from(old: Old) -> Self {
                    Self { number: old.number * 2 }
                }
            }

            assert_matches::<$name>(&old(), vec![(root::<$name>().number.eq(2), &[0])]);
        };
    }
    impl<'de> Deserialize<'de> for ByHand {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            Old::deserialize(from).map(Self::from)
        }
    }
    doubling!(Converted, #[derive(Deserialize)] #[serde(from = "Old")]);
    doubling!(Versioned, #[derive(Deserialize)] #[collection(previous = [Old])]);
    doubling!(ByHand,);
}

/// No probe with a few values tells this visitor from a derived one.
#[test]
fn a_visitor_by_hand_that_changes_only_rare_values_applies() {
    #[derive(Serialize, Collection)]
    #[collection(name = "new")]
    struct Capped {
        number: u32,
    }

    struct ByHand;

    impl<'de> Visitor<'de> for ByHand {
        type Value = Capped;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("struct Capped")
        }

        fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Capped, A::Error> {
            let old = Old::deserialize(MapAccessDeserializer::new(map))?;
            let number = old.number.min(1_000);
            Ok(Capped { number })
        }
    }

    impl<'de> Deserialize<'de> for Capped {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            from.deserialize_struct("Capped", &["number"], ByHand)
        }
    }
    let stored = [1, 5_000].map(|number| to_vec(&Old { number, former: 0 }).unwrap());
    assert_matches::<Capped>(
        &Table::new(stored.into()),
        vec![(root::<Capped>().number.eq(1_000), &[1])],
    );
}

#[test]
fn a_document_that_does_not_fit_the_type_is_an_error() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "new")]
    struct Grown {
        number: u32,
        required: u8,
    }

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "new")]
    struct Narrowed {
        number: u8,
    }

    assert_refused(
        old().matching::<Grown>(root::<Grown>().number.eq(9)),
        "missing field `required`",
    );
    let wide = [1, 257].map(|number| {
        <Grown as SerializedCollection>::serialize(&Grown {
            number,
            required: 0,
        })
        .unwrap()
    });
    assert_refused(
        Table::new(wide.into()).matching::<Narrowed>(root::<Narrowed>().number.eq(1)),
        "found the number 257",
    );
}

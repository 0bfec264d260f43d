//! Conversions at the positions that serde buffers, where the type has to be asked.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_transfer::Result;
use bonsaidb_transfer::import::ExtendedJson;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::support::{collection, fails, from_csv, from_source};

fn import<C: SerializedCollection<Contents = C> + 'static>(rows: &Value) -> Result<Vec<C>> {
    from_source(&mut ExtendedJson::new("", rows.to_string().as_bytes()))
}

fn date() -> Value {
    json!({"$date": "1970-01-01T00:00:00Z"})
}

#[test]
fn a_flattened_option_is_never_cleared() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Payment {
        at: SystemTime,
        parts: u8,
        bank: String,
        note: Option<String>,
    }
    collection!({
        struct Order {
            #[serde(flatten)]
            payment: Option<Payment>,
        }
    });
    let rows =
        from_csv::<Order>("at,parts,bank,note\n,,,\n1970-01-01T00:00Z,5.0,12,\n,,,").unwrap();
    let paid = Payment {
        at: SystemTime::UNIX_EPOCH,
        parts: 5,
        bank: "12".into(),
        note: None,
    };
    assert_eq!(
        rows,
        [None, Some(paid), None].map(|payment| Order { payment })
    );
    fails(
        import::<Order>(&json!([{"at": date(), "parts": 300, "bank": ""}])),
        "`parts` has 300",
    );
    fails(
        import::<Order>(&json!([{"at": date()}])),
        "`at` would be lost",
    );
}

#[test]
fn a_conversion_selects_no_other_variant() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Loose {
        Number(u8),
        Text(String),
        Timed { at: SystemTime },
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "t", content = "c")]
    enum Adjacent {
        Name(String),
        Wait(Duration),
    }
    collection!({
        struct Row {
            loose: Vec<Loose>,
            adjacent: Vec<Adjacent>,
        }
    });
    let adjacent = json!([{"t": "Wait", "c": "1s"}, {"t": "Name", "c": "1s"}]);
    let row = &import::<Row>(&json!([{"loose": ["5", 5, {"at": date()}], "adjacent": adjacent}]))
        .unwrap()[0];
    assert_eq!(
        row.loose,
        [
            Loose::Text("5".into()),
            Loose::Number(5),
            Loose::Timed {
                at: SystemTime::UNIX_EPOCH
            }
        ]
    );
    assert_eq!(
        row.adjacent,
        [
            Adjacent::Wait(Duration::from_secs(1)),
            Adjacent::Name("1s".into())
        ]
    );
}

#[test]
fn the_work_is_linear() {
    static READS: AtomicUsize = AtomicUsize::new(0);
    fn counted<'de, D: serde::Deserializer<'de>>(from: D) -> Result<SystemTime, D::Error> {
        READS.fetch_add(1, Relaxed);
        SystemTime::deserialize(from)
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Time(#[serde(deserialize_with = "counted")] SystemTime);
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Tree {
        Leaf { at: Time },
        Fork { left: Box<Self>, right: Box<Self> },
    }
    collection!({
        struct Row {
            list: Vec<Time>,
            tree: Tree,
            #[serde(flatten)]
            rest: BTreeMap<String, Time>,
        }
    });
    let reads = |depth: u32| {
        let leaf = json!({"kind": "Leaf", "at": date()});
        let tree = (0..depth).fold(
            leaf,
            |tree, _| json!({"kind": "Fork", "left": tree, "right": tree}),
        );
        let mut row = json!({"list": vec![date(); 1 << depth], "tree": tree});
        (0..1 << depth).for_each(|key| row[format!("k{key}")] = date());
        READS.store(0, Relaxed);
        assert_eq!(
            import::<Row>(&json!([row])).unwrap()[0].rest.len(),
            1 << depth
        );
        READS.load(Relaxed)
    };
    let (few, many) = (reads(6), reads(8));
    assert!(many <= 5 * few, "{few} and {many}");
}

#[test]
fn text_stays_as_it_is_where_it_can() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Loose {
        Number(u8),
        Text(String),
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    enum Grade {
        #[serde(rename = "")]
        Blank,
    }
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Label {
        code: String,
        size: Option<u8>,
    }
    collection!({
        struct Row {
            a: Option<Loose>,
            b: Option<Loose>,
            grade: Option<Grade>,
            map: Option<BTreeMap<String, u8>>,
            #[serde(flatten)]
            label: Option<Label>,
        }
    });
    let row = |csv| from_csv::<Row>(csv).unwrap().remove(0);
    assert_eq!(row("a,b\n007,1.5").a, Some(Loose::Text("007".into())));
    assert_eq!(row("grade\n\"\"").grade, Some(Grade::Blank));
    assert_eq!(row("code,size\n,").label, None);
    assert_eq!(row("code\n\"\"\"x\"\"\"").label.unwrap().code, "\"x\"");
    fails(import::<Row>(&json!([{"map": {"a": null}}])), "map.a");
    fails(from_csv::<Row>("a++\n1"), "no such field");
}

#[test]
fn an_untagged_date_drops_no_time_of_day() {
    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum When {
        Day(jiff::civil::Date),
        Year(u16),
    }
    collection!({
        struct Row {
            when: When,
        }
    });
    fails(
        from_csv::<Row>("when\n2020\n2020-01-01\n2020-01-01 12:00"),
        "line 4: column `when`",
    );
}

//! The conversion of SQLite's representations of time to Rust's time types.

use std::time::{Duration, SystemTime};

use bonsaidb_transfer::Cell::{Integer, Json, Real, Text, Untyped};
use bonsaidb_transfer::import::{Import, Unit};

use crate::support::{Cells, collection, fails, from_source, with};

collection!({
    struct Times {
        system: Option<SystemTime>,
        jiff: Option<jiff::Timestamp>,
        jiff_civil: Option<jiff::civil::DateTime>,
        jiff_date: Option<jiff::civil::Date>,
        jiff_time: Option<jiff::civil::Time>,
        chrono: Option<chrono::DateTime<chrono::FixedOffset>>,
        chrono_civil: Option<chrono::NaiveDateTime>,
        chrono_date: Option<chrono::NaiveDate>,
        time: Option<time::OffsetDateTime>,
        time_civil: Option<time::PrimitiveDateTime>,
        time_date: Option<time::Date>,
        time_of_day: Option<time::Time>,
        list: Option<Vec<SystemTime>>,
        zoned: Option<jiff::ZonedDateTime>,
        jiff_duration: Option<jiff::SignedDuration>,
        time_duration: Option<time::Duration>,
        #[serde(default, with = "chrono::serde::ts_milliseconds_option")]
        millis: Option<chrono::DateTime<chrono::Utc>>,
    }
});

const SECONDS: i64 = 1_700_000_040;

fn in_utc(unit: Unit) -> Import {
    Import::new().zone("UTC").unit("*", unit)
}

fn system_time() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(SECONDS.unsigned_abs())
}

#[test]
fn each_representation_gives_the_same_instant_in_each_type() {
    let forms = [
        Text("2023-11-14 22:14:00"),
        Text("2023-11-14 22:14"),
        Text("2023-11-14T22:14:00.000Z"),
        Untyped("2023-11-14 22:14:00+00"),
        Integer(SECONDS),
        Untyped("1700000040"),
        Real(1_700_000_040.),
    ];
    let cells = forms.map(|cell| [cell; 7]).concat();
    let rows = with::<Times>(
        &in_utc(Unit::Seconds),
        &mut Cells(
            "system jiff jiff_civil chrono chrono_civil time time_civil",
            &cells,
        ),
    )
    .unwrap();
    let first = &rows[0];
    assert_eq!(first.system, Some(system_time()));
    assert_eq!(first.jiff_civil.unwrap().to_string(), "2023-11-14T22:14:00");
    let seconds = [
        first.jiff.unwrap().as_second(),
        first.chrono.unwrap().timestamp(),
        first.chrono_civil.unwrap().and_utc().timestamp(),
        first.time.unwrap().unix_timestamp(),
        first.time_civil.unwrap().assume_utc().unix_timestamp(),
    ];
    assert_eq!(seconds, [SECONDS; 5]);
    assert_eq!(rows, vec![first.clone(); forms.len()]);
}

#[test]
fn an_offset_is_kept() {
    let cells = [[Text("2023-11-14"); 3], [Text("2023-11-14 18:44-03:30"); 3]].concat();
    let row = with::<Times>(
        &in_utc(Unit::Seconds),
        &mut Cells("system chrono time", &cells),
    )
    .unwrap()
    .remove(1);
    let (chrono, time) = (row.chrono.unwrap(), row.time.unwrap());
    assert_eq!(row.system, Some(system_time()));
    assert_eq!(
        (chrono.timestamp(), chrono.offset().local_minus_utc()),
        (SECONDS, -12_600)
    );
    assert_eq!(
        (time.unix_timestamp(), time.offset().whole_seconds()),
        (SECONDS, -12_600)
    );
}

#[test]
fn a_date_takes_midnight() {
    for cell in [
        Text("2024-03-01"),
        Text("2024-03-01 00:00:00"),
        Real(2_460_370.5),
    ] {
        let row = with::<Times>(
            &in_utc(Unit::JulianDays),
            &mut Cells(
                "jiff_date chrono_date time_date time_of_day",
                &[cell, cell, cell, Text("04:05")],
            ),
        )
        .unwrap()
        .remove(0);
        assert_eq!(
            [
                row.jiff_date.unwrap().to_string(),
                row.chrono_date.unwrap().to_string(),
                row.time_date.unwrap().to_string()
            ],
            ["2024-03-01"; 3]
        );
        assert_eq!(row.time_of_day.unwrap().as_hms(), (4, 5, 0));
    }
}

#[test]
fn no_conversion_changes_a_time() {
    for (name, cell) in [
        ("system", Integer(1_000 * SECONDS)),
        ("system", Integer(-1)),
        ("system", Real(1e300)),
        ("system", Text("2023-02-30")),
        ("jiff_date", Integer(SECONDS)),
        ("jiff_date", Text("2023-11-14 22:14:00")),
        ("jiff_civil", Text("2023-11-14 22:14:00+01:00")),
        ("time_date", Integer(SECONDS)),
        ("chrono_civil", Text("2023-11-14 22:14:00+01:00")),
    ] {
        fails(
            with::<Times>(
                &Import::new().unit(name, Unit::Seconds),
                &mut Cells(name, &[cell]),
            ),
            &format!("row 1: column `{name}` has {cell}"),
        );
    }
}

#[test]
fn foreign_json_is_converted_at_any_depth() {
    let options = Import::new().unit("list", Unit::Seconds);
    let import = |json| with::<Times>(&options, &mut Cells("", &[Json(json)]));
    assert_eq!(
        import(r#"{"list": ["2023-11-14T22:14:00Z", 1700000040]}"#).unwrap()[0].list,
        Some(vec![system_time(); 2])
    );
    fails(
        import(r#"{"list": [0, "soon"]}"#),
        "row 1: field `list[1]` has \"soon\": expected a time",
    );
}

#[test]
fn neither_a_unit_nor_a_zone_is_guessed() {
    for (name, cell, option) in [
        ("system", Integer(SECONDS), "`unit`"),
        ("jiff_date", Integer(20_240_115), "`unit`"),
        ("jiff_duration", Real(1.5), "`unit`"),
        ("chrono", Text("2023-11-14 22:14:00"), "`zone`"),
        ("millis", Text("2023-11-14"), "`zone`"),
    ] {
        for part in [&format!("row 1: column `{name}` has {cell}"), option] {
            fails(from_source::<Times>(&mut Cells(name, &[cell])), part);
        }
    }
    let zoned = |zone, text| {
        with::<Times>(
            &Import::new().zone(zone),
            &mut Cells("zoned", &[Text(text)]),
        )
    };
    fails(zoned("Europe/Olso", ""), "Europe/Olso is unknown");
    fails(zoned("Europe/Oslo", "2024-10-27 02:30"), "skip or repeat");
    let summer = zoned("Europe/Oslo", "2024-07-01")
        .unwrap()
        .remove(0)
        .zoned
        .unwrap();
    assert_eq!(summer.to_string(), "2024-07-01T00:00:00+02:00[Europe/Oslo]");
}

#[test]
fn a_type_that_stores_a_number_knows_its_unit() {
    let cells = [Integer(1_000 * SECONDS), Text("2023-11-14T22:14Z")];
    for row in from_source::<Times>(&mut Cells("millis", &cells)).unwrap() {
        assert_eq!(row.millis.unwrap().timestamp(), SECONDS);
    }
}

#[test]
fn the_days_of_a_duration_have_their_own_sign() {
    let import =
        |text| from_source::<Times>(&mut Cells("jiff_duration time_duration", &[Text(text); 2]));
    for text in [
        "-00:00:01.5",
        "-1 days +23:59:58.5",
        "-1 day, 23:59:58.500000",
    ] {
        let row = import(text).unwrap().remove(0);
        let millis = [
            row.jiff_duration.unwrap().as_millis(),
            row.time_duration.unwrap().whole_milliseconds(),
        ];
        assert_eq!(millis, [-1_500; 2], "{text}");
    }
    import("-1 2:00:00").unwrap_err();
    fails(import("1 mon 00:00:01"), "without months");
}

#[test]
fn a_lenient_parser_drops_no_part_of_a_time() {
    let kept = [
        ("jiff_civil", "2023-11-14T22:14:00+0100"),
        ("jiff_civil", "2023-11-14T22:14:00+01:00[Europe/Paris]"),
        ("jiff_date", "2023-11-14T22:14:00+0100"),
        ("jiff_time", "2023-11-14 22:14:00"),
    ]
    .map(|(name, text)| from_source::<Times>(&mut Cells(name, &[Untyped(text)])).is_ok());
    assert_eq!(kept, [false; 4]);
    from_source::<Times>(&mut Cells("jiff_time", &[Untyped("22:14:00")])).unwrap();
}

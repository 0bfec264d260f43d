//! Indexes with descending, lower-case and nested fields and with conditions; search and grouping by leading fields; and
//! generated ids.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bonsaidb_core::Error;
use bonsaidb_core::connection::StorageConnection;
use bonsaidb_core::field::Fields;
use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::catalog::index::{Entries, ReductionKind};
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::key::Lowercase;
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_core::uuid::Uuid;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[index(each(lower(email)), unique, where = |m| m.has_left.eq(false))]
#[index(desc(each(lower(tags))))]
#[index(lower(email), email, name = by_spelling)]
#[index(home.city, desc(home.spot.height), reduce = (count, sum(home.spot.height)))]
#[index(office.city, office.floor, reduce = max(office.spot.height))]
struct Member {
    email: Option<String>,
    has_left: bool,
    tags: Vec<String>,
    home: Address,
    office: Option<Address>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Fields)]
struct Address {
    #[serde(rename = "town")]
    city: String,
    floor: Option<u8>,
    spot: Spot,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Fields)]
struct Spot {
    height: f64,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "sales", id = uuid_v7)]
#[index(shop, day, desc(item), name = counted)]
#[index(shop, day, desc(item), name = ordered, reduce = (count, first(item)))]
struct Sale {
    shop: String,
    day: i8,
    item: String,
}

fn members() -> Database {
    Database::open::<Member>(StorageConfiguration::default().memory_only()).unwrap()
}

fn address(city: &str, height: f64) -> Address {
    Address {
        city: city.to_owned(),
        floor: None,
        spot: Spot { height },
    }
}

/// Returns 1,200 sales in index order, and databases with and without shards that hold them.
fn sales() -> (Vec<Sale>, Vec<Database>) {
    let sale = |n: usize| Sale {
        shop: ["", "ann", "ann\0", "anna"][n % 4].to_owned(),
        day: [i8::MIN, -5, -1, 0, 3, 5, i8::MAX][n % 7],
        item: ["abel", "bel", "b"][n % 3].to_owned() + &"x".repeat(n % 5),
    };
    let mut sales = (0..1_200).map(sale).collect::<Vec<_>>();
    let configuration = StorageConfiguration::default().memory_only();
    let storage = Storage::open(configuration.with_schema::<Sale>().unwrap()).unwrap();
    let databases = vec![
        storage.create_database::<Sale>("whole", false).unwrap(),
        #[cfg(feature = "shards")]
        storage
            .create_sharded_database::<Sale>("split", 3, false)
            .unwrap(),
    ];
    for db in &databases {
        for some in sales.chunks(50) {
            Sale::push_all(some.to_vec(), db).unwrap();
        }
    }
    sales.sort_by_key(key);
    (sales, databases)
}

fn key(sale: &Sale) -> (String, i8, Reverse<String>) {
    (sale.shop.clone(), sale.day, Reverse(sale.item.clone()))
}

#[test]
fn first_fields_take_a_range_of_the_next() {
    let (sales, databases) = sales();
    for db in &databases {
        macro_rules! assert_finds {
            ($method:ident $arguments:tt, $matches:expr) => {
                let expected = sales.iter().filter($matches).map(key).collect::<Vec<_>>();
                let found = Sale::counted(db).$method $arguments.query().unwrap();
                assert_eq!(found.into_iter().map(|one| one.key).collect::<Vec<_>>(), expected);
                assert_eq!(
                    Sale::counted(db).$method $arguments.count().unwrap(),
                    expected.len() as u64
                );
            };
        }
        assert_finds!(with_first_fields(("ann",)), |s| s.shop == "ann");
        assert_finds!(with_first_fields(("ann", 127)), |s| s.shop == "ann"
            && s.day == 127);
        assert_finds!(with_first_fields_and_range(("ann",), -5..5), |s| s.shop
            == "ann"
            && (-5..5).contains(&s.day));
        assert_finds!(with_first_fields_and_range(("",), ..=3), |s| s
            .shop
            .is_empty()
            && s.day <= 3);
        assert_finds!(with_first_fields_and_range(("",), 3..3), |_| false);
        assert_finds!(with_first_fields_and_range((), "a"..="ann"), |s| s.shop
            == "ann");
        assert_finds!(
            with_first_fields_and_range(("anna", 0), Reverse("bel")..Reverse("b")),
            |s| s.shop == "anna" && s.day == 0 && s.item == "bel"
        );
        let ascending =
            Sale::counted(db).with_first_fields_and_range(("anna", 0), Reverse("a")..Reverse("z"));
        assert!(matches!(ascending.count(), Err(Error::InvalidRequest(_))));
        let inverted = Sale::counted(db).with_key_range(key(&sales[30])..key(&sales[0]));
        assert!(matches!(inverted.query(), Err(Error::InvalidRequest(_))));
    }
}

/// Regression: a prefix was only a range, so the token of another one gave an empty or an incomplete page.
#[test]
fn a_token_fits_only_its_first_fields_and_its_prefix() {
    #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
    #[collection(name = "words", primary_key = String)]
    #[index(text)]
    #[index(text, length, name = by_both)]
    struct Word {
        text: String,
        length: u8,
    }
    let configuration = StorageConfiguration::new("unused").memory_only();
    let db = &Database::open::<Word>(configuration).unwrap();
    for (id, text, length) in [
        ("aa", "aa", 1),
        ("ab", "ab", 1),
        ("ac", "ab", 2),
        ("b", "b", 1),
    ] {
        let text = text.to_owned();
        Word { text, length }.insert_into(id, db).unwrap();
    }
    macro_rules! assert_binds {
        ($first:expr, $same:expr, $other:expr) => {
            let mut stream = $first.stream().unwrap();
            stream.next().unwrap().unwrap();
            let token = stream.token();
            assert_eq!($same.after(&token).query().unwrap().len(), stream.count());
            let refused = $other.after(&token).query();
            assert!(matches!(refused, Err(Error::InvalidRequest(_))));
        };
    }
    let (a, ab) = (&"a".to_owned(), &"ab".to_owned());
    let ids = |prefix| Word::list_with_prefix::<String, _>(prefix, db);
    assert_binds!(ids(ab), ids(ab), ids(a));
    let texts = |prefix| Word::by_text(db).with_key_prefix::<String>(prefix);
    assert_binds!(texts(ab), texts(ab), texts(a));
    let both = |text| Word::by_both(db).with_first_field::<str>(text);
    assert_binds!(both("ab"), both("ab"), both("aa"));
    let up_to = |text: &str, end: u8| Word::by_both(db).with_first_fields_and_range((text,), ..end);
    assert_binds!(up_to("ab", 5), up_to("ab", 9), up_to("aa", 5));
}

#[test]
fn groups_of_first_fields_equal_those_of_a_scan() {
    let (sales, databases) = sales();
    let range = key(&sales[100])..key(&sales[1_000]);
    let mut expected = BTreeMap::new();
    for sale in sales.iter().filter(|sale| range.contains(&key(sale))) {
        expected
            .entry((sale.shop.clone(), sale.day))
            .or_insert((0, sale.item.clone()))
            .0 += 1;
    }
    for db in &databases {
        let groups = Sale::ordered(db)
            .with_key_range(range.clone())
            .reduce_grouped_by::<(String, i8)>();
        let groups = groups.unwrap().into_iter().map(|group| {
            (
                group.key,
                (group.value.0.get(), group.value.1.into_inner().unwrap()),
            )
        });
        assert_eq!(groups.collect::<Vec<_>>(), Vec::from_iter(expected.clone()));

        let shops = |query: bonsaidb_core::connection::View<
            '_,
            Database,
            SaleCounted,
            (String, i8, Reverse<String>),
        >| {
            let groups = query.reduce_grouped_by::<(String,)>().unwrap();
            groups
                .iter()
                .map(|group| format!("{}={}", group.key.0, group.value))
                .collect::<Vec<_>>()
        };
        assert_eq!(
            shops(Sale::counted(db).descending().limit(2)),
            ["anna=300", "ann\0=300"]
        );
        let keys = [0, 200, 1_199].map(|at| key(&sales[at]));
        let [a, b, c] = keys
            .each_ref()
            .map(|one| sales.iter().filter(|sale| key(sale) == *one).count());
        assert_eq!(
            shops(Sale::counted(db).with_keys(&keys)),
            [format!("={}", a + b), format!("anna={c}")]
        );
    }
}

#[test]
fn generated_ids_ascend_whatever_was_imported() {
    let (sales, databases) = sales();
    for db in &databases {
        sales[0].clone().insert_into(&Uuid::max(), db).unwrap();
        let mut last = Uuid::now_v7();
        for sale in &sales[..200] {
            let id = sale.clone().push_into(db).unwrap().header.id;
            assert!(id.get_version_num() == 7 && last < id && id < Uuid::now_v7());
            assert!(Sale::get(&id, db).unwrap().is_some());
            last = id;
        }
    }
}

#[test]
fn a_partial_unique_index_constrains_only_the_documents_that_match() {
    let db = members();
    let push = |email: Option<&str>, has_left| {
        let member = Member {
            email: email.map(str::to_owned),
            has_left,
            ..Member::default()
        };
        member.push_into(&db).map_err(|refused| refused.error)
    };
    let mut former = push(Some("Änn"), true).unwrap();
    let mut current = push(Some("äNN"), false).unwrap();
    push(None, false).and(push(None, false)).unwrap();
    assert!(matches!(
        push(Some("änn"), false),
        Err(Error::UniqueKeyViolation { .. })
    ));
    former.contents.has_left = false;
    assert!(matches!(
        former.update(&db),
        Err(Error::UniqueKeyViolation { .. })
    ));
    current.contents.has_left = true;
    current.update(&db).unwrap();
    former.update(&db).unwrap();
    let found = Member::by_email(&db)
        .with_key_prefix(&Lowercase::new("ÄN"))
        .documents()
        .unwrap();
    assert!(found.iter().map(|one| one.header.id).eq([former.header.id]));
    assert_eq!(
        Member::by_spelling(&db)
            .with_first_field(&Some(Lowercase::new("ÄNN")))
            .count()
            .unwrap(),
        2
    );
}

#[test]
fn modifiers_and_nested_fields_combine() {
    let db = members();
    let tags = ["UI", "ui", "Uint", "api"].map(str::to_owned).to_vec();
    Member {
        tags,
        home: address("Bern", -1.5),
        ..Member::default()
    }
    .push_into(&db)
    .unwrap();
    Member {
        home: address("Bern", 4.0),
        office: Some(address("Chur", 9.0)),
        ..Member::default()
    }
    .push_into(&db)
    .unwrap();

    let tags = Member::by_tags(&db).query().unwrap();
    assert!(tags.iter().map(|tag| &*tag.key.0).eq(["uint", "ui", "api"]));
    let bern = || Member::by_home_city_and_home_spot_height(&db).with_first_field("Bern");
    assert!(
        bern()
            .query()
            .unwrap()
            .iter()
            .map(|one| one.key.1.0)
            .eq([4.0, -1.5])
    );
    assert_eq!(bern().reduce().unwrap().1.to_string(), "2.5");
    let offices = Member::by_office_city_and_office_floor(&db)
        .reduce_grouped()
        .unwrap();
    let offices = offices
        .into_iter()
        .map(|one| (one.key, one.value.into_inner()));
    assert!(offices.eq([
        ((None, None::<u8>), None),
        ((Some("Chur".to_owned()), None), Some(9.0))
    ]));
}

#[test]
fn queries_by_filter_use_these_indexes() {
    let db = members();
    let ann = Member {
        email: Some("Ann".to_owned()),
        has_left: false,
        tags: vec!["UI".to_owned()],
        home: address("Bern", -0.0),
        office: Some(Address {
            floor: Some(3),
            ..address("Chur", 0.0)
        }),
    };
    Member::push_all(vec![Member::default(); 50], &db).unwrap();
    let id = ann.push_into(&db).unwrap().header.id;
    let find = || Member::find(&db).require_index();
    for query in [
        find().filter(|m| m.email.lower().eq("ann") & m.has_left.eq(false)),
        find().filter(|m| m.tags.any(|tag| tag.lower().starts_with("u"))),
        find().filter(|m| m.home.city.eq("Bern") & m.home.spot.height.ge(0.0)),
        find().filter(|m| m.office.city.eq("Chur") & m.office.floor.gt(2)),
    ] {
        assert!(
            query
                .clone()
                .headers()
                .unwrap()
                .iter()
                .map(|header| header.id)
                .eq([id]),
            "{query:?}"
        );
    }
}

#[test]
fn the_definition_has_the_names_of_serde() {
    let schematic = Member::schematic().unwrap();
    let view = schematic
        .view::<MemberByHomeCityAndHomeSpotHeight>()
        .unwrap();
    let index = view.index_definition().unwrap();
    let columns = index.columns.iter().map(|one| {
        (
            DisplayPath(&one.path).to_string(),
            one.descending,
            one.length,
        )
    });
    assert!(columns.eq([
        ("home.town".into(), false, None),
        ("home.spot.height".into(), true, Some(8))
    ]));
    assert_eq!(index.reductions[1].kind, ReductionKind::Sum);
    assert_eq!(index.reductions[1].path, index.columns[1].path);
    let index = schematic
        .view::<MemberByEmail>()
        .unwrap()
        .index_definition()
        .unwrap();
    assert!(index.columns[0].lower && index.condition.is_some());
    assert_eq!(index.columns[0].entries, Entries::IfSome);
    let index = schematic
        .view::<MemberByTags>()
        .unwrap()
        .index_definition()
        .unwrap();
    assert_eq!(index.columns[0].entries, Entries::EachElement);
}

/// Opens `$folder` as a release of a program whose `#[index]` lines never change. Returns the entries and the version
/// of each index.
macro_rules! release {
    ($folder:expr, $least:literal, { $($size:tt)* }) => {{
        const LEAST: u8 = $least;

        #[derive(Debug, Default, Serialize, Deserialize, Collection)]
        #[collection(name = "parcels")]
        #[index(weight, where = |p| p.weight.ge(LEAST))]
        #[index(size.width, eager)]
        #[index(weight, name = wide, where = |p| p.size.width.ge(5))]
        struct Parcel {
            weight: u8,
            size: Size,
        }

        #[derive(Debug, Default, Serialize, Deserialize, Fields)]
        struct Size { $($size)* }

        let db = Database::open::<Parcel>(StorageConfiguration::new($folder)).unwrap();
        if Parcel::all(&db).count().unwrap() == 0 {
            let parcel = |weight| Parcel { weight, size: Size { width: 7, height: 2 } };
            Parcel::push_all((0..10).map(parcel), &db).unwrap();
        }
        let counts = [
            Parcel::by_weight(&db).count(),
            Parcel::by_size_width(&db).with_key(&7).count(),
            Parcel::wide(&db).count(),
        ];
        let schematic = Parcel::schematic().unwrap();
        (
            counts.map(Result::unwrap),
            schematic.views().map(|view| view.version()).collect::<Vec<_>>()
        )
    }};
}

#[test]
fn a_changed_constant_or_nested_type_rebuilds_the_index() {
    let folder = tempfile::tempdir().unwrap();
    let first = release!(&folder, 8, { width: u8, height: u8 });
    assert_eq!(first.0, [2, 10, 10]);
    assert_eq!(release!(&folder, 8, { width: u8, height: u8 }), first);
    assert_eq!(
        release!(&folder, 3, { width: u8, height: u8 }).0,
        [7, 10, 10]
    );
    assert_eq!(
        release!(&folder, 3, { width: i64, height: u8 }).0,
        [7, 10, 10]
    );
    let zeroed =
        release!(&folder, 3, { #[serde(deserialize_with = "zero")] width: i64, height: u8 });
    assert_eq!(zeroed.0, [7, 0, 0]);
}

fn zero<'de, D: serde::Deserializer<'de>>(stored: D) -> Result<i64, D::Error> {
    i64::deserialize(stored).map(|_| 0)
}

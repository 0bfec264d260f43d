//! The merge of a write with the stored document, for seeded edits by an older type, with and without its description.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::mem::swap;

use bonsaidb_core::document::{CollectionHeader, DocumentId, Revision};
use bonsaidb_core::internal::catalog::keep::{Keeper, Merged, is_same};
use bonsaidb_core::internal::expr::evaluate::Edited;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::value::types::{DocumentType, Type};
use bonsaidb_core::schema::{Collection, Schema};
use bonsaidb_core::serialization::{from_slice, to_vec};
use bonsaidb_core::transaction::{Command, Operation, Transaction};
use bonsaidb_core::{Error, Result};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

macro_rules! release {
    ($name:ident $(, $added:ident)?) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
            pub struct Part {
                pub number: i32,
                $(#[serde(default)] pub $added: u32,)?
            }

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
            pub enum Shape {
                Round(Part),
                Square(Part),
            }

            #[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
            #[collection(name = "things")]
            pub struct Thing {
                pub letter: char,
                $(#[serde(default)] pub $added: u32,)?
                #[serde(default, skip_serializing_if = "Option::is_none")]
                pub one: Option<Part>,
                pub list: Vec<Part>,
                pub set: HashSet<Part>,
                pub map: HashMap<u8, Part>,
                pub shape: Shape,
            }
        }
    };
}
release!(old);
release!(new, added);

fn round_trip<T: Serialize + DeserializeOwned>(contents: &[u8]) -> Result<Vec<u8>> {
    let value: T = from_slice(contents).map_err(Error::serialization)?;
    Ok(to_vec(&value).unwrap())
}

fn convert<T: DeserializeOwned>(value: &impl Serialize) -> T {
    from_slice(&to_vec(value).unwrap()).unwrap()
}

struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        usize::try_from(self.0 >> 33).unwrap() % limit
    }
}

/// Returns a document whose parts all differ, in their known and in their unknown field.
fn thing(random: &mut Random) -> new::Thing {
    let mut parts = (1_u16..).map(|number| new::Part {
        number: number.into(),
        added: number.into(),
    });
    new::Thing {
        letter: 'ä',
        added: 7,
        one: parts.next(),
        list: parts.by_ref().take(2 + random.below(4)).collect(),
        set: parts.by_ref().take(random.below(4)).collect(),
        map: (0..4).zip(parts.by_ref()).collect(),
        shape: new::Shape::Round(parts.next().unwrap()),
    }
}

/// Makes a change that the older type can make. Returns whether it changes an element.
fn edit(thing: &mut new::Thing, random: &mut Random) -> bool {
    let part = |number| new::Part { number, added: 0 };
    match random.below(11) {
        0 => thing.letter = 'z',
        1 => thing.one = None,
        2 => thing.one.as_mut().unwrap().number = -1,
        3 => thing.list.reverse(),
        4 => _ = thing.list.remove(random.below(thing.list.len())),
        5 => thing.list.insert(random.below(2), part(-1)),
        6 => _ = thing.set.insert(part(-1)),
        7 => thing.map.get_mut(&1).unwrap().number = -1,
        8 => thing.map.retain(|key, _| *key != 2),
        9 => thing.shape = new::Shape::Square(part(1)),
        _ => {
            thing.list[1] = part(-1);
            return true;
        }
    }
    false
}

#[test]
fn an_older_type_changes_only_what_it_means_to() {
    let schematic = old::Thing::schematic().unwrap();
    let definition = schematic
        .collection(&old::Thing::collection_name())
        .unwrap();
    let (opaque, described) = (DocumentType::opaque(1), definition.document_type());
    let [blind, keeper] = [&opaque, described].map(|ty| Keeper::new(ty, &round_trip::<old::Thing>));
    let server = Keeper::new(described, &round_trip::<new::Thing>);
    for seed in 0..64 {
        let mut random = Random(seed);
        let mut expected = thing(&mut random);
        let stored = to_vec(&expected).unwrap();
        let merges = |thing: &new::Thing| {
            let after = to_vec(&convert::<old::Thing>(thing)).unwrap();
            [
                blind.update(&stored, Edited::to(after.clone())),
                keeper.update(&stored, Edited::to(after.clone())),
                keeper.replace(&stored, after.clone()),
                server.replace_by_description(&stored, after),
            ]
        };
        for merged in merges(&expected) {
            assert_eq!(merged.contents, stored, "seed {seed}");
        }
        let lost = Vec::from_iter(edit(&mut expected, &mut random).then_some("list.added"));
        for merged in merges(&expected) {
            let found: new::Thing = from_slice(&merged.contents).unwrap();
            assert_eq!(found, expected, "seed {seed}");
            assert_eq!(merged.lost, lost, "seed {seed}");
        }
    }
}

#[test]
fn a_merge_has_the_bytes_that_the_newer_type_writes() {
    let mut thing = thing(&mut Random(1));
    (thing.set, thing.map) = (HashSet::new(), HashMap::new());
    let stored = to_vec(&thing).unwrap();
    thing.letter = 'z';
    let after = to_vec(&convert::<old::Thing>(&thing)).unwrap();
    let opaque = DocumentType::opaque(1);
    let merged = Keeper::new(&opaque, &round_trip::<old::Thing>).replace(&stored, after);
    assert_eq!(merged.contents, to_vec(&thing).unwrap());
}

#[test]
fn an_alias_goes_without_a_description_and_a_removed_name_too() {
    #[derive(Serialize, Deserialize)]
    struct Contact {
        #[serde(alias = "tel", skip_serializing_if = "Option::is_none")]
        phone: Option<u8>,
        #[serde(default)]
        calls: u8,
    }

    let ty = DocumentType::new(1, Type::Opaque, vec!["fax".into()]);
    let keeper = Keeper::new(&ty, &round_trip::<Contact>);
    let stored = to_vec(&json!({ "tel": 1, "fax": 2, "mail": 3 })).unwrap();
    let json = |merged: Merged| from_slice::<serde_json::Value>(&merged.contents).unwrap();
    let set = |phone| {
        let after = to_vec(&Contact { phone, calls: 0 }).unwrap();
        json(keeper.update(&stored, Edited::to(after)))
    };
    assert_eq!(set(Some(5)), json!({ "phone": 5, "mail": 3 }));
    assert_eq!(set(None), json!({ "mail": 3 }));
    let rewritten = json(keeper.rewrite(&stored).unwrap());
    assert_eq!(rewritten, json!({ "phone": 1, "calls": 0, "mail": 3 }));
}

#[test]
fn only_the_order_of_hashed_containers_does_not_count() {
    type Both = BTreeMap<u8, (Vec<u8>, HashSet<u8>)>;
    let both =
        |list: [u8; 2], set: [u8; 2]| to_vec(&BTreeMap::from([(0_u8, (list, set))])).unwrap();
    let stored = both([1, 2], [3, 4]);
    assert!(is_same(&stored, &both([1, 2], [4, 3]), &round_trip::<Both>));
    assert!(!is_same(
        &stored,
        &both([2, 1], [4, 3]),
        &round_trip::<Both>
    ));
    assert!(!is_same(
        &stored,
        &both([1, 3], [2, 4]),
        &round_trip::<Both>
    ));
}

#[test]
fn a_typed_operation_looks_raw_until_it_is_applied_and_passes_nothing_on() {
    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "memos", primary_key = String)]
    struct Memo;

    let applied = |operation: Operation| {
        let mut parts = Transaction::from(operation).split_by_shard(4).into_iter();
        Write::from(parts.next().unwrap())
            .operations
            .remove(0)
            .command
    };
    for key in ["a".to_owned(), "long".repeat(20)] {
        let plain = DocumentId::new::<String, String>(&key).unwrap();
        let (id, revision) = (key.clone(), Revision::new(b""));
        let update = Operation::update_serialized::<Memo>(CollectionHeader { id, revision }, &Memo);
        let update = update.unwrap();
        assert!(matches!(&update.command, Command::Update { header, .. } if header.id == plain));
        assert!(matches!(
            applied(update),
            Command::Save {
                revision: Some(_),
                ..
            }
        ));

        let overwrite = Operation::overwrite_serialized::<Memo, String>(&key, &Memo).unwrap();
        let Command::Overwrite { id: marked, .. } = overwrite.command.clone() else {
            panic!("{overwrite:?}");
        };
        assert_eq!(to_vec(&marked).unwrap(), to_vec(&plain).unwrap());
        let raw = Operation::overwrite(Memo::collection_name(), marked, Vec::new());
        assert!(matches!(applied(raw), Command::Overwrite { .. }));

        let Command::Save { id, contents, .. } = applied(overwrite) else {
            panic!("it is raw");
        };
        let by_hand = Operation {
            collection: Memo::collection_name(),
            command: Command::Overwrite { id, contents },
        };
        assert!(matches!(applied(by_hand), Command::Overwrite { .. }));
    }
}

/// Returns the paths that the older type loses by an edit: by itself, by its description, and in a closure.
fn lost_by(stored: &new::Thing, edit: impl Fn(&mut old::Thing)) -> Vec<String> {
    let schematics = [old::Thing::schematic(), new::Thing::schematic()].map(Result::unwrap);
    let [old, new] = schematics.each_ref().map(|one| {
        let definition = one.collection(&old::Thing::collection_name()).unwrap();
        definition.document_type()
    });
    let mut thing = convert(stored);
    edit(&mut thing);
    let (stored, after) = (to_vec(stored).unwrap(), to_vec(&thing).unwrap());
    let (closure, others) = (Keeper::new(old, &round_trip::<old::Thing>), [&new.contents]);
    let server = Keeper::new(old, &round_trip::<new::Thing>).beside(&others);
    let keeper = closure.beside(&others);
    let lost = keeper.replace(&stored, after.clone()).lost;
    let lent = closure.draft(&stored, Edited::to(after.clone()));
    for merged in [
        keeper.replace(&stored, lent.clone()),
        server.replace_by_description(&stored, lent),
        server.replace_by_description(&stored, after),
    ] {
        assert_eq!(merged.lost, lost);
    }
    lost
}

/// Regression: the moved struct lost its unknown field, or got that of another one.
#[test]
fn a_struct_that_moves_loses_its_unknown_field() {
    let stored = thing(&mut Random(1));
    let lost = |edit: &dyn Fn(&mut old::Thing)| lost_by(&stored, edit).join(" ");
    let move_entry = |thing: &mut old::Thing, change| {
        let mut part = thing.map.remove(&1).unwrap();
        part.number += change;
        thing.map.insert(9, part);
    };
    assert_eq!(lost(&|t| move_entry(t, 0)), "map.added");
    assert_eq!(lost(&|t| move_entry(t, 100)), "map.added");
    assert_eq!(lost(&|t| t.list.extend(t.one.take())), "one.added");
    assert_eq!(lost(&|t| t.one = t.list.pop()), "list.added");
    assert_eq!(lost(&|t| _ = t.set.insert(t.list.remove(0))), "list.added");
    let exchange = |t: &mut old::Thing| swap(t.one.as_mut().unwrap(), t.map.get_mut(&1).unwrap());
    assert_eq!(lost(&exchange), "map.added one.added");
    let into_variant = |t: &mut old::Thing| t.shape = old::Shape::Square(t.list.remove(0));
    assert_eq!(lost(&into_variant), "list.added");

    let no_list = new::Thing {
        list: Vec::new(),
        ..stored.clone()
    };
    let lost_to_list = lost_by(&no_list, |t| t.list.extend(t.one.take()));
    assert_eq!(lost_to_list, ["one.added"]);

    // None of these moves a struct.
    assert_eq!(lost(&|t| t.list.extend(t.one.clone())), "");
    assert_eq!(lost(&|t| t.list.push(t.list[0].clone())), "");
    assert_eq!(lost(&|t| (t.one, t.letter) = (None, 'z')), "");
    let change_and_add = |t: &mut old::Thing| {
        t.map.get_mut(&1).unwrap().number = -1;
        t.list.push(old::Part::default());
    };
    assert_eq!(lost(&change_and_add), "");
    let square = |t: &mut old::Thing| {
        let (old::Shape::Round(part) | old::Shape::Square(part)) = t.shape.clone();
        t.shape = old::Shape::Square(part);
    };
    assert_eq!(lost(&square), "", "the fields of a variant end with it");
}

/// Regression: the remaining element got the unknown field of the removed one.
#[test]
fn nothing_tells_which_of_two_equal_elements_was_removed() {
    let mut stored = thing(&mut Random(1));
    let mut remove_first = |parts: [(i32, u32); 3]| {
        stored.list = parts
            .map(|(number, added)| new::Part { number, added })
            .into();
        lost_by(&stored, |thing| _ = thing.list.remove(0)).join(" ")
    };
    assert_eq!(remove_first([(-1, 10), (-2, 20), (-1, 30)]), "list.added");
    assert_eq!(remove_first([(-1, 10), (-2, 20), (-1, 10)]), "");
    assert_eq!(remove_first([(-2, 20), (-1, 10), (-1, 30)]), "");
}

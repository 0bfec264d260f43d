//! An old client lacks a field in a part that serde hides.
//!
//! Regression: its whole writes erased that field, also with `protect_unknown_fields`.

use std::collections::BTreeMap;

use bonsaidb::core::field::Fields;
use bonsaidb::core::find::UpdateFields;
use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::core::transaction::Transact;
use serde::{Deserialize, Serialize};

use super::programs::{Served, refused};

macro_rules! release {
    ($name:ident $([$option:ident])? { $($field:tt)* } hidden { $($hidden:tt)* }) => {
        mod $name {
            use super::*;

            #[derive(Clone, Debug, Default, Serialize, Deserialize)]
            pub struct Style { $($hidden)* }

            #[derive(Clone, Debug, Default, Serialize, Deserialize)]
            pub struct Block {
                pub size: u32,
                pub labels: BTreeMap<String, u32>,
                #[serde(flatten)]
                pub style: Style,
            }

            #[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
            #[collection(name = "notes" $(, $option)?)]
            pub struct Note { pub views: u32, pub blocks: Vec<Block>, $($field)* }
        }
    };
}
release!(old {} hidden {});
release!(protected [protect_unknown_fields] {} hidden { pub color: Option<u32> });
release!(new { pub tag: Option<u32> } hidden {
    pub color: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub font: Option<u32>,
});

fn note(color: Option<u32>, font: Option<u32>) -> new::Note {
    let block = new::Block {
        size: 1,
        labels: BTreeMap::from([("a".to_owned(), 1)]),
        style: new::Style { color, font },
    };
    new::Note {
        blocks: vec![block],
        ..new::Note::default()
    }
}

#[test]
fn a_whole_write_is_refused_if_it_would_drop_a_value() {
    let server = Served::with::<new::Note>();
    let (old, new) = (server.client::<old::Note>(), server.client::<new::Note>());
    let write_after = |stored: new::Note| {
        stored.overwrite_into(&1, &new).unwrap();
        let mut note = old::Note::get(&1, &old).unwrap().unwrap();
        note.contents.blocks[0].labels.clear();
        note.update(&old)
    };
    write_after(note(None, None)).unwrap();
    refused("`blocks.font`", write_after(note(None, Some(3))));
    refused("`blocks.color`", write_after(note(Some(3), None)));
    old::Note::update_fields(&1, &old, |n| n.views.increment(1)).unwrap();
    let stored = new::Note::get(&1, &new).unwrap().unwrap().contents;
    assert_eq!(stored.blocks[0].style.color, Some(3));
}

#[test]
fn protection_stops_a_client_with_the_same_description() {
    let server = Served::with::<protected::Note>();
    let (old, new) = (
        server.client::<old::Note>(),
        server.client::<protected::Note>(),
    );
    let mut colored = protected::Note::default();
    colored.blocks.push(protected::Block::default());
    colored.blocks[0].style.color = Some(3);
    colored.insert_into(&1, &new).unwrap();
    let edit =
        |edit: fn(&mut old::Note)| old.transact(move |tx| tx.get_mut::<old::Note>(&1).map(edit));
    edit(|note| note.views += 1).unwrap();
    refused("`blocks.color`", edit(|note| note.blocks[0].size += 1));
    let mut colored = protected::Note::get(&1, &new).unwrap().unwrap();
    let stored = &colored.contents;
    assert_eq!((stored.views, stored.blocks[0].style.color), (1, Some(3)));
    let mut note = old::Note::get(&1, &old).unwrap().unwrap();
    refused("`blocks.color`", note.update(&old));
    colored.contents.blocks[0].style.color = None;
    colored.update(&new).unwrap();
    note.contents.overwrite_into(&1, &old).unwrap();
}

#[test]
fn a_flattened_enum_refuses_a_client_for_a_new_field_but_not_for_a_new_variant() {
    macro_rules! bills {
        ($bill:ident, $pay:ident { $($field:tt)* } $($variant:tt)*) => {
            #[derive(Clone, Debug, Serialize, Deserialize, Fields)]
            #[serde(tag = "kind", rename_all = "lowercase")]
            enum $pay { Card { cents: u32, $($field)* }, Cash { note: Option<u8> }, $($variant)* }

            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "bills")]
            struct $bill { wire: u8, #[serde(flatten)] pay: $pay }
        };
    }
    bills!(Old, OldPay {});
    bills!(New, NewPay { note: Option<u8> });
    bills!(Wide, WidePay {} Wire);

    let write = |old, pay| {
        let mut bill = Old::get(&1, old).unwrap().unwrap();
        bill.contents.pay = pay;
        bill.update(old)
    };
    let server = Served::with::<New>();
    let (old, new) = (server.client::<Old>(), server.client::<New>());
    let (cents, note) = (1, Some(3));
    let pay = NewPay::Card { cents, note };
    New { wire: 0, pay }.insert_into(&1, &new).unwrap();
    refused("`note`", write(&old, OldPay::Card { cents: 2 }));

    let server = Served::with::<Wide>();
    let (old, wide) = (server.client::<Old>(), server.client::<Wide>());
    let pay = WidePay::Card { cents };
    Wide { wire: 0, pay }.insert_into(&1, &wide).unwrap();
    write(&old, OldPay::Cash { note }).unwrap();

    // The new variant has the name of a field.
    let server = Served::with::<Old>();
    let wide = server.client::<Wide>();
    let pay = WidePay::Cash { note };
    Wide { wire: 0, pay }.insert_into(&1, &wide).unwrap();
    Wide::update_fields(&1, &wide, |bill| bill.wire.increment(1)).unwrap();
}

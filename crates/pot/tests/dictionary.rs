//! Round-trip tests of the dictionary compression of field names in serialized documents.

use std::collections::BTreeMap;

use bonsaidb_pot::{Dictionary, Unstripped, to_vec};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

crate::types! {
    enum Part { Empty, Text(String), Nested { children: Vec<Part> } }
    struct Record {
        #[serde(skip_serializing_if = "Option::is_none")]
        optional: Option<i64>,
        parts: Vec<Part>,
        labels: BTreeMap<String, u8>,
    }
}

fn record() -> impl Strategy<Value = Vec<u8>> {
    let leaf = prop_oneof![
        Just(Part::Empty),
        "[0-9]{0,40}|(the |in|é){12,40}".prop_map(Part::Text)
    ];
    let part = leaf.prop_recursive(3, 12, 3, |part| {
        vec(part, 0..3).prop_map(|children| Part::Nested { children })
    });
    (any::<Option<i64>>(), vec(part, 0..4)).prop_map(|(optional, parts)| {
        to_vec(&Record {
            optional,
            parts,
            labels: [("secret".to_owned(), 1)].into(),
        })
        .unwrap()
    })
}

fn restored(dictionary: &Dictionary, stripped: &[u8], length: usize) -> Option<Vec<u8>> {
    let mut value = Vec::new();
    dictionary
        .restore(stripped, length, &mut value)
        .then_some(value)
}

fn damaged(mut bytes: Vec<u8>, changes: &[(Index, u8)]) -> Vec<u8> {
    for (place, byte) in changes {
        *place.get_mut(&mut bytes) = *byte;
    }
    bytes
}

proptest! {
    #[test]
    fn names_move_to_the_dictionary_and_data_does_not(values in vec(record(), 1..6)) {
        let mut dictionary = Dictionary::default();
        assert_eq!(dictionary.strip(&values[0], 0), Err(Unstripped::Unknown));
        let stripped: Vec<_> =
            values.iter().map(|value| dictionary.learn(value, 0).unwrap()).collect();
        let dictionary = Dictionary::from_bytes(dictionary.as_bytes()).unwrap();
        assert!(!String::from_utf8_lossy(dictionary.as_bytes()).contains("secret"));
        for (value, stripped) in values.iter().zip(&stripped) {
            let text = String::from_utf8_lossy(stripped);
            assert!(["parts", "Nested", "children"].iter().all(|name| !text.contains(name)));
            assert_eq!(restored(&dictionary, stripped, value.len()).as_ref(), Some(value));
            assert_eq!(restored(&Dictionary::default(), stripped, value.len()), None);
        }
    }

    /// A field that is not reported has the same value.
    #[test]
    fn a_diff_names_every_field_that_differs(one in record(), other in record()) {
        let mut dictionary = Dictionary::default();
        let [first, second] = [&one, &other].map(|value| dictionary.learn(value, 0).unwrap());
        let mut names = Vec::new();
        let compared = dictionary.diff(&first, &second, &mut |name| names.push(name.to_vec()));
        let [one, other] =
            [one, other].map(|value| bonsaidb_pot::from_slice::<Record>(&value).unwrap());
        assert_eq!(compared.is_some(), one.optional.is_some() == other.optional.is_some());
        let fields =
            [("optional", one.optional != other.optional), ("parts", one.parts != other.parts)];
        let differing =
            fields.iter().filter(|(_, differs)| *differs).map(|(name, _)| name.as_bytes());
        assert!(compared.is_none() || differing.eq(&names));
    }

    /// Contents may be arbitrary bytes, even with Pot's prefix.
    #[test]
    fn malformed_values_are_restored_or_left_alone(
        value in record(),
        rounds in vec(vec(any::<(Index, u8)>(), 1..4), 100),
    ) {
        let mut dictionary = Dictionary::default();
        for changes in rounds {
            let mut value = damaged(value.clone(), &changes);
            value.truncate(usize::from(changes[0].1));
            if let Some(stripped) = dictionary.learn(&value, 0) {
                let other =
                    restored(&dictionary, &damaged(stripped.clone(), &changes), value.len());
                assert!(other.is_none_or(|other| other.len() == value.len()));
                assert_eq!(restored(&dictionary, &stripped, value.len()), Some(value));
            }
        }
    }
}

#[test]
fn a_full_dictionary_stops_growing() {
    let mut dictionary = Dictionary::default();
    let value = |number: u32| [&number.to_le_bytes()[..], &to_vec(&(0..1)).unwrap()].concat();
    let learned = (0..10_000)
        .filter_map(|number| dictionary.learn(&value(number), 4))
        .count();
    assert!((1_000..10_000).contains(&learned), "{learned}");
    assert!(dictionary.as_bytes().len() <= 36 << 10);
    assert_eq!(
        dictionary.strip(&value(9_999), 4),
        Err(Unstripped::Unsuitable)
    );
    assert!(dictionary.strip(&value(0), 4).is_ok());
}

#[test]
fn a_sentence_shrinks_and_is_extracted_as_text() {
    let sentence =
        "The export button is missing on the page of the invoices, after the last update.";
    let record = Record {
        optional: None,
        parts: vec![Part::Text(sentence.to_owned())],
        labels: BTreeMap::new(),
    };
    let mut dictionary = Dictionary::default();
    let stripped = dictionary.learn(&to_vec(&record).unwrap(), 0).unwrap();
    assert!(
        stripped.len() < sentence.len() * 3 / 4,
        "{}",
        stripped.len()
    );
    let fields = &mut bonsaidb_pot::FieldCursor::new(&stripped).unwrap();
    let mut extractor = bonsaidb_pot::Extractor::default();
    let parts = extractor.extract(&dictionary, fields, 0).unwrap();
    assert_eq!(
        bonsaidb_pot::from_slice::<Vec<Part>>(parts).unwrap(),
        record.parts
    );
}

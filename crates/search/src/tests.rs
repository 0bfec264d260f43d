//! Tests of whole segments: merges against direct builds, and reads of corrupt rows.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use bonsaidb_store::{MemoryFolder, Options, Snapshot, Store};

use crate::{
    Analyzer, DocumentText, Location, Merge, Result, Searcher, Segment, SegmentBuilder, Syntax,
    TextQuery,
};

const WEIGHTS: &[u32] = &[300, 100];

fn with_snapshot(test: impl FnOnce(&Snapshot)) {
    let store = Store::open(Arc::new(MemoryFolder::new()), Options::default()).unwrap();
    test(&store.database("test").unwrap().snapshot().unwrap());
}

fn analyzer() -> Analyzer {
    Analyzer::new(Some("english")).unwrap()
}

fn build(ids: impl Iterator<Item = u16>) -> Segment {
    let analyzer = analyzer();
    let mut builder = SegmentBuilder::new(&analyzer, WEIGHTS);
    for id in ids {
        let repeats = if id == 1_000 { 40_000 } else { id % 3 };
        let fields = vec![
            vec![format!("report w{}", id % 41)],
            vec!["saving reports ".repeat(repeats.into()), "saved".to_owned()],
        ];
        match id % 50 {
            7 => builder.add_unreadable(&id.to_be_bytes()),
            _ => builder.add(
                &id.to_be_bytes(),
                &DocumentText {
                    partition: vec![(id % 10 == 0).into()],
                    fields,
                },
            ),
        }
    }
    Segment::in_memory(|sink| builder.finish(sink)).unwrap()
}

fn delete(
    snapshot: &Snapshot,
    segment: &mut Segment,
    ids: impl Iterator<Item = u16>,
) -> Result<()> {
    let ids = ids.map(u16::to_be_bytes).collect::<Vec<_>>();
    segment.delete(snapshot, &ids.iter().map(|id| &id[..]).collect::<Vec<_>>())
}

fn search(snapshot: &Snapshot, segments: &[Segment]) -> Result<BTreeMap<Vec<u8>, f32>> {
    let query = TextQuery::parse(
        r#""saving report" OR w3* savin* "saving rep"* -w5"#,
        &analyzer(),
        Syntax {
            has_exclusions: true,
            ..Syntax::default()
        },
    );
    let (searcher, mut hits) = (
        Searcher::new(snapshot, segments, WEIGHTS, &query, None, u64::MAX),
        BTreeMap::new(),
    );
    searcher.run(&searcher.statistics()?, &mut |id, score| {
        hits.insert(id.to_vec(), score);
        ControlFlow::Continue(f32::MIN_POSITIVE)
    })?;
    Ok(hits)
}

#[test]
fn a_merge_with_deletions_before_and_during_it_equals_a_build() {
    with_snapshot(|snapshot| {
        let mut inputs = [0, 1, 2].map(|first| build((first..3_000).step_by(3)));
        for input in &mut inputs {
            delete(snapshot, input, (0..3_000).step_by(7)).unwrap();
        }
        let mut merge = Merge::new(inputs.to_vec());
        let mut merged = Segment::in_memory(|sink| merge.write(snapshot, WEIGHTS, sink)).unwrap();
        for input in &mut inputs {
            delete(snapshot, input, (0..3_000).step_by(11)).unwrap();
        }
        merge
            .carry_deletions(snapshot, &inputs, &mut merged)
            .unwrap();

        let direct = build((0..3_000).filter(|id| id % 7 != 0 && id % 11 != 0));
        let checksums = |segment: &Segment| {
            segment
                .checksums(snapshot, WEIGHTS)
                .unwrap()
                .map(Result::unwrap)
                .collect::<BTreeMap<_, _>>()
        };
        assert_eq!(checksums(&merged), checksums(&direct));
        assert_eq!(
            merged.unreadable(snapshot).count(),
            direct.unreadable(snapshot).count()
        );
        let expected = search(snapshot, &[direct]).unwrap();
        assert!(expected.len() > 1_000);
        assert_eq!(search(snapshot, &inputs).unwrap(), expected);
        assert_eq!(search(snapshot, &[merged]).unwrap(), expected);
    });
}

/// Regression: the words before a prefix were read again for each of its terms.
#[test]
fn a_phrase_with_a_prefix_costs_the_sum_of_its_parts() {
    with_snapshot(|snapshot| {
        let segments = [build(0..3_000)];
        let count = |text| {
            let query = TextQuery::parse(text, &analyzer(), Syntax::default());
            let searcher = Searcher::new(snapshot, &segments, WEIGHTS, &query, None, u64::MAX);
            (searcher.count().unwrap(), searcher.steps())
        };
        let (phrase, words) = (count("report_w*"), count("report w*"));
        assert!(
            phrase.0 == words.0 && phrase.1 <= 3 * words.1,
            "{phrase:?} {words:?}"
        );
        assert_eq!(count("reports_sav*").0, count("reports_saving").0);
    });
}

#[test]
#[ignore = "slow: searches three times for each byte of a segment"]
fn no_corrupt_byte_causes_a_panic() {
    with_snapshot(|snapshot| {
        let (intact, mut errors) = (build(0..160), 0);
        let Location::Memory(rows) = &intact.location else {
            panic!("it is built in memory")
        };
        for (key, at) in rows
            .iter()
            .flat_map(|(key, row)| (0..row.len()).map(move |at| (key, at)))
        {
            for mask in [0x01, 0x1c, 0xff] {
                let mut rows = BTreeMap::clone(rows);
                rows.get_mut(key).unwrap()[at] ^= mask;
                let mut segment = Segment {
                    location: Location::Memory(Arc::new(rows)),
                    ..intact.clone()
                };
                let failures = [
                    delete(snapshot, &mut segment, (0..160).step_by(9)).is_err(),
                    segment
                        .checksums(snapshot, WEIGHTS)
                        .map(Iterator::count)
                        .is_err(),
                    Merge::new(vec![segment.clone()])
                        .write(snapshot, WEIGHTS, &mut |_, _| Ok(()))
                        .is_err(),
                    search(snapshot, &[segment]).is_err(),
                ];
                errors += usize::from(failures.contains(&true));
            }
        }
        assert!(errors > 1_000, "{errors}");
    });
}

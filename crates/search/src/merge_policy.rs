//! The tiered merge policy. It keeps the number of segments, and the number of times that a document is rewritten, logarithmic.

use crate::segment::Segment;

/// The number of segments of similar size that start a merge.
const FAN_IN_MIN: usize = 4;
const FAN_IN_MAX: usize = 16;
/// The result of a merge is at least this many times its largest input.
const GROWTH_MIN: u64 = 3;
/// A segment is rewritten alone when this part of it is deleted.
const DELETED_DIVISOR: u32 = 4;
/// The number of words that count as one document towards the limit of a merge.
const WORDS_PER_DOCUMENT: u64 = 256;

/// Returns the indexes of the segments to merge next, or none. Small merges come first. No merge of several exceeds `documents_max`.
pub fn choose_merge(segments: &[Segment], documents_max: u32) -> Vec<usize> {
    let size = |index: usize| {
        let segment = &segments[index];
        let live_words = segment.info.words.saturating_sub(segment.deletions.words);
        live_words.saturating_add(segment.live_documents().into())
    };
    let mut by_size = (0..segments.len()).collect::<Vec<_>>();
    by_size.sort_by_key(|index| size(*index));
    for first in 0..by_size.len() {
        let (mut total, mut documents, mut best) = (0_u64, 0, 0);
        for (count, &index) in (1..=FAN_IN_MAX).zip(&by_size[first..]) {
            (total, documents) = (
                total.saturating_add(size(index)),
                documents + load(&segments[index]),
            );
            let is_balanced = total / GROWTH_MIN >= size(index);
            if documents > documents_max || (best > 0 && !is_balanced) {
                break;
            }
            // Near the limit there is no room for many inputs.
            let is_final =
                count > 1 && documents > documents_max / 2 && total / 3 >= size(index) / 2;
            if is_final || (is_balanced && count >= FAN_IN_MIN) {
                best = count;
            }
        }
        if best > 0 {
            // The documents keep their order, in which ids compress best.
            by_size[first..first + best].sort_unstable();
            return by_size[first..first + best].to_vec();
        }
    }
    let is_sparse = |Segment {
                         info, deletions, ..
                     }: &Segment| {
        deletions.count > info.documents / DELETED_DIVISOR
            || deletions.words > info.words / u64::from(DELETED_DIVISOR)
    };
    Vec::from_iter(
        by_size
            .into_iter()
            .find(|index| is_sparse(&segments[*index])),
    )
}

/// Like [`choose_merge`], but goes on until the segments are as few as possible, and have no deleted documents.
pub fn choose_full_merge(segments: &[Segment], documents_max: u32) -> Vec<usize> {
    let (mut chosen, mut documents) = ((0..segments.len()).collect::<Vec<_>>(), 0);
    chosen.sort_by_key(|index| load(&segments[*index]));
    chosen.truncate(2 * FAN_IN_MAX);
    chosen.retain(|index| {
        documents += load(&segments[*index]);
        documents <= documents_max
    });
    if chosen.len() < 2 {
        return Vec::from_iter(
            segments
                .iter()
                .position(|segment| segment.deletions.count > 0),
        );
    }
    chosen.sort_unstable();
    chosen
}

/// Returns the live documents of a segment. Long ones count several times, which bounds the duration of a merge.
fn load(segment: &Segment) -> u32 {
    let words = segment.info.words.saturating_sub(segment.deletions.words);
    u32::try_from(words / WORDS_PER_DOCUMENT)
        .unwrap_or(u32::MAX)
        .min(Segment::DOCUMENTS_MAX)
        .max(segment.live_documents())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::SegmentInfo;

    #[test]
    fn segments_and_rewrites_stay_logarithmic() {
        let segment = |documents| {
            Segment::in_memory(|_| {
                Ok(SegmentInfo {
                    documents,
                    ..SegmentInfo::default()
                })
            })
            .unwrap()
        };
        for (spread, limit) in [(1, u32::MAX), (7, u32::MAX), (500, u32::MAX), (1, 1_200)] {
            let (mut segments, mut added, mut rewritten) = (Vec::new(), 0, 0);
            for documents in (0..10_000).map(|step| 1 + step * 7_919 % spread) {
                segments.push(segment(documents));
                added += documents;
                while let chosen @ [_, ..] = &*choose_merge(&segments, limit) {
                    let merged = chosen
                        .iter()
                        .rev()
                        .map(|index| segments.remove(*index).info.documents)
                        .sum();
                    segments.push(segment(merged));
                    rewritten += merged;
                    assert!(merged <= limit);
                }
                assert!(segments.len() <= 30, "{}", segments.len());
            }
            assert!(rewritten <= 9 * added, "{rewritten} for {added}");
        }
    }
}

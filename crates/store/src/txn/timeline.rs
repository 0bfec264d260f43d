//! Timelines: runs of consecutive sequences. Each opening of a database, and each term of a leader, appends to a
//! timeline of its own, which begins at the clock. So two copies of a database never continue with the same numbers.

use super::{Draft, WriteKind};
use crate::environment;
use crate::ids::Sequence;

/// The range of the random jump that separates two copies whose clocks are behind their sequence.
const JUMP_MAX: u64 = 1 << 24;

/// The last timeline that a pipeline has begun.
#[derive(Default)]
pub(crate) struct Timeline {
    /// The term, and the number before the first entry.
    begun: Option<(u64, Sequence)>,
}

impl Timeline {
    /// Begins a timeline with `draft`, unless `last`, the sequence before it, is in this one.
    #[inline]
    pub(super) fn admit(&mut self, draft: &mut Draft, last: Sequence, term: u64) {
        // A rollback may have undone its first entry.
        let is_current = self
            .begun
            .is_some_and(|(own, base)| own == term && base <= last);
        if !is_current && draft.kind == WriteKind::Transaction {
            self.begin(draft, last, term);
        }
    }

    #[cold]
    fn begin(&mut self, draft: &mut Draft, last: Sequence, term: u64) {
        if let Some((table, prefix)) = draft.gaps {
            let now = u64::try_from(environment::unix_time().as_micros()).unwrap_or_default();
            let base = next_base(last.as_u64(), now);
            let key = [prefix, &base.to_be_bytes(), &last.as_u64().to_be_bytes()].concat();
            draft.writes.put(table, &key, &[]);
            draft.sequence_min = Sequence::from(base);
        }
        if draft.sequence_min > last {
            self.begun = Some((term, draft.sequence_min));
        }
    }
}

fn next_base(last: u64, now: u64) -> u64 {
    if now > last {
        now
    } else {
        last.saturating_add(1 + environment::random() % JUMP_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::TableId;
    use crate::write_set::Writes;

    #[test]
    fn a_timeline_ends_with_its_term_or_its_rollback() {
        let mut timeline = Timeline::default();
        let mut jump = |last, term| {
            let mut draft = Draft::internal(WriteKind::Transaction, Writes::default(), None);
            draft.gaps = Some((TableId::FIRST, b""));
            timeline.admit(&mut draft, Sequence::from(last), term);
            (!draft.is_empty()).then_some(draft.sequence_min.as_u64())
        };
        jump(7, 1).unwrap();
        let base = jump(7, 1).unwrap();
        assert_eq!(jump(base + 1, 1), None);
        assert!(jump(base + 2, 2) > Some(base + 2));
    }

    #[test]
    fn copies_diverge_even_if_the_clock_is_behind() {
        let bases = [(); 4].map(|()| next_base(100, 5));
        assert!(bases.iter().all(|base| *base > 100) && bases != [bases[0]; 4]);
    }
}

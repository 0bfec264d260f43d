//! The sequence numbers of pub/sub messages in a cluster, and the filter that keeps their order across failovers.
//!
//! A *path* is a channel that neither reorders nor repeats messages: for a node, each node at which messages are
//! published; for a client's subscriber, each of its connections. Numbers need not ascend within a path, since
//! concurrent publications run in any order. But a message must have a greater number than all that its publisher has
//! sent by other paths. No clock is involved.

use bonsaidb_core::{Error, Result};
use serde::{Deserialize, Serialize};

use crate::recent::Recent;

/// The position of a message among those of its publisher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stamp {
    /// The pseudonym of a client, or of a running node for its embedded and HTTP publishers.
    pub publisher: u64,
    /// It exceeds the numbers of all messages that were acknowledged before this one was sent. A retry keeps it.
    pub number: u64,
    /// Whether a later message has overtaken this one, which is then lost and has no payload.
    pub is_late: bool,
}

impl Stamp {
    /// Splits a stamped topic into the stamp and the topic. The messages of a single server have no stamp.
    ///
    /// # Errors
    ///
    /// A [protocol](Error::protocol) error if the stamp is malformed.
    pub fn split(topic: &[u8]) -> Result<(Option<Self>, &[u8])> {
        postcard::take_from_bytes(topic).map_err(Error::protocol)
    }
}

/// The high-water marks of [recent](Recent) publishers.
#[derive(Debug, Default)]
pub struct OrderFilter(Recent<u64, Marks>);

#[derive(Debug, Default)]
struct Marks {
    /// The path of the last message.
    path: u64,
    greatest: Option<u64>,
    /// The greatest number from before that path took over.
    fence: Option<u64>,
}

impl OrderFilter {
    /// Records a message that has arrived by `path`. Returns false if it, or a later one, has arrived by another path.
    pub fn admit(&mut self, stamp: Stamp, path: u64) -> bool {
        let marks = self.0.entry(stamp.publisher);
        let fence = if path == marks.path {
            marks.fence
        } else {
            marks.greatest
        };
        let is_admitted = Some(stamp.number) > fence;
        if is_admitted {
            let greatest = marks.greatest.max(Some(stamp.number));
            *marks = Marks {
                path,
                greatest,
                fence,
            };
        }
        is_admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_paths_of_the_same_publisher_fence_a_message() {
        let mut filter = OrderFilter::default();
        let mut admit = |publisher, path, number| {
            filter.admit(
                Stamp {
                    publisher,
                    number,
                    is_late: false,
                },
                path,
            )
        };
        assert_eq!([3, 2].map(|number| admit(1, 1, number)), [true; 2]);
        assert_eq!(
            [3, 7, 6, 1].map(|number| admit(1, 2, number)),
            [false, true, true, false]
        );
        assert_eq!(
            [4, 7, 8, 5].map(|number| admit(1, 1, number)),
            [false, false, true, false]
        );
        assert!(admit(2, 2, 0));
    }
}

//! The filter between a node's incoming pub/sub messages and its subscribers. It finds the messages that a client has
//! retried, and those that were overtaken after their publisher moved to another node.

use std::mem::replace;

use bonsaidb_core::internal::request::write::WriteToken;
use bonsaidb_wire::{OrderFilter, Recent, Stamp};

use crate::sha256;

#[derive(Default)]
pub(crate) struct MessageFilter {
    /// Tells retries from late messages. Beyond its window, a retry counts as late.
    seen: Recent<WriteToken, bool>,
    /// The greatest number in each write slot of a publisher.
    slots: Recent<(u64, u16), Option<u64>>,
    order: OrderFilter,
}

impl MessageFilter {
    /// Stamps a message that was published at the node with the incarnation `origin`. Returns `None` for a duplicate.
    pub fn stamp(&mut self, token: WriteToken, origin: u64) -> Option<Stamp> {
        if replace(self.seen.entry(token), true) {
            return None;
        }
        // Subscribers must not learn a client's identity, with which they could close its connection.
        let hash = sha256::hash(&token.client);
        let publisher = u64::from_le_bytes(std::array::from_fn(|at| hash[at]));
        let mut stamp = Stamp {
            publisher,
            number: token.number,
            is_late: false,
        };
        let last = self.slots.entry((publisher, token.slot));
        stamp.is_late = Some(token.number) <= *last || !self.order.admit(stamp, origin);
        *last = Some(token.number).max(*last);
        Some(stamp)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_retry_is_not_delivered_after_any_number_of_other_messages() {
        let mut filter = MessageFilter::default();
        let mut is_late = |slot, number| {
            let token = WriteToken {
                client: [1; 16],
                slot,
                number,
            };
            filter.stamp(token, 1).map(|stamp| stamp.is_late)
        };
        assert_eq!([is_late(0, 1), is_late(0, 1)], [Some(false), None]);
        assert!((2..110_000).all(|number| is_late(1, number) == Some(false)));
        assert_eq!(is_late(0, 1), Some(true));
    }

    #[test]
    fn a_message_that_was_overtaken_through_another_node_is_late() {
        let mut filter = MessageFilter::default();
        let late = [(1, 7), (3, 8), (2, 7), (4, 8)].map(|(slot, origin)| {
            let token = WriteToken {
                client: [1; 16],
                slot,
                number: slot.into(),
            };
            filter.stamp(token, origin).unwrap().is_late
        });
        assert_eq!(late, [false, false, true, false]);
    }
}

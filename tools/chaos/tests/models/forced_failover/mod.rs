//! A model of forced failover in one Raft group, checked exhaustively within small bounds. Each rule must be necessary.
//!
//! An operator may promote any node at any time, also while the old leader runs, and two nodes at once.
//! `FAILOVER_BOUNDS=3,3,2` sets other numbers of nodes, promotions and writes.

mod node;
mod properties;
mod protocol;

use stateright::{Checker, HasDiscoveries, Model};

use self::properties::{FENCED, NO_SILENT_LOSS, ONE_LEADER, PREFIXES, PROMOTED_LEADS, REPORTED};
use self::protocol::{Protocol, Rule};

#[test]
fn forced_failover_satisfies_its_properties() {
    let bounds = std::env::var("FAILOVER_BOUNDS").unwrap_or_else(|_| "3,2,2 2,3,2".to_owned());
    for bounds in bounds.split(' ') {
        let mut numbers = bounds.split(',').map(|text| text.parse::<u8>().unwrap());
        let protocol = Protocol {
            nodes: numbers.next().unwrap().into(),
            promotions: numbers.next().unwrap(),
            writes: numbers.next().unwrap(),
            without: None,
        };
        let checker = protocol.checker().spawn_bfs().join();
        println!("{protocol:?}: {} states", checker.unique_state_count());
        checker.assert_properties();
    }
}

#[test]
fn every_rule_is_necessary() {
    for (rule, property) in [
        (Rule::NodesCompareNodeIds, NO_SILENT_LOSS),
        (Rule::FenceReplication, NO_SILENT_LOSS),
        (Rule::FenceForwarding, FENCED),
        (Rule::FenceClients, FENCED),
        (Rule::ClientsCompareNodeIds, FENCED),
        (Rule::RedoAdoption, REPORTED),
        (Rule::RedoPromotion, PROMOTED_LEADS),
        (Rule::KeepNeedsParent, PREFIXES),
        (Rule::KeepNeedsTerm, REPORTED),
        (Rule::KeepNeedsIndex, REPORTED),
        (Rule::SaveLostWrites, NO_SILENT_LOSS),
        (Rule::KeepLostFiles, NO_SILENT_LOSS),
        (Rule::LeadNeedsTerm, ONE_LEADER),
    ] {
        let protocol = Protocol {
            nodes: 2,
            promotions: 3,
            writes: 2,
            without: Some(rule),
        };
        let wanted = HasDiscoveries::AnyOf([property].into());
        let checker = protocol.checker().finish_when(wanted).spawn_bfs().join();
        let path = checker.discovery(property);
        let path = path.unwrap_or_else(|| panic!("\"{property}\" holds without {rule:?}"));
        println!("without {rule:?}: {:?}", path.into_actions());
    }
}

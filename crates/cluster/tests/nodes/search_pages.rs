//! Tests of the pages of a sharded search, whose tokens move between nodes.

use bonsaidb_cluster::{Mode, PlacementPolicy};
use bonsaidb_core::connection::{ReadLevel, StorageConnection};
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_core::search::{Hit, Searchable};
use serde::{Deserialize, Serialize};

use crate::machines::{cluster, run};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "posts")]
#[search(text)]
struct Post {
    text: String,
}

fn ranking(hits: &[Hit<Post>]) -> Vec<(u64, f32, String)> {
    let row = |hit: &Hit<Post>| (hit.document.header.id, hit.score, hit.snippets[0].to_html());
    hits.iter().map(row).collect()
}

#[test]
fn any_node_continues_a_search_with_the_scores_of_one_database() {
    let machines = cluster::<2>(Mode::Leader);
    let storages = machines.each_ref().map(|machine| &machine.storage);
    for storage in storages {
        storage.register_schema::<Post>().unwrap();
    }
    let one = storages[0].create_database::<Post>("one", false).unwrap();
    let many = storages[0]
        .create_sharded_database::<Post>("many", 3, false)
        .unwrap();
    let write = |id: u8, word: &str| {
        for db in [&one, &many] {
            let text = word.repeat(usize::from(id % 7 + 1));
            Post { text }.insert_into(&u64::from(id), db).unwrap();
        }
    };
    (0..20).for_each(|id| write(id, "red "));
    for has_one_replica in [false, true] {
        if has_one_replica {
            let policy = PlacementPolicy::default().with_nodes([machines[0].node().id()]);
            run(machines[0].node().place("many", policy)).unwrap();
        }
        machines
            .iter()
            .for_each(crate::machines::Machine::wait_converged);
        let handles = storages.map(|storage| {
            storage
                .database::<Post>("many")
                .unwrap()
                .with_read_level(ReadLevel::Current)
        });
        let expected = ranking(&Post::search(&one, "red").snippets(3).hits().unwrap());
        let search = |node: usize| Post::search(&handles[node], "red").snippets(3);
        let first = search(1).page(8, None).unwrap();
        assert_eq!(ranking(&first.items), expected[..8]);
        write(20 + u8::from(has_one_replica), "blue ");
        for node in [0, 1] {
            let rest = search(node).page(12, &first.next).unwrap();
            assert_eq!(ranking(&rest.items), expected[8..]);
            assert_eq!(rest.is_snapshot_lost, node == 0 && !has_one_replica);
        }
    }
}

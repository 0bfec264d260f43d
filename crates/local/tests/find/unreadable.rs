//! Documents that do not decode: an error that names them, or skipped, with every plan.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::find::Findable;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::Database;
use serde::{Deserialize, Serialize};

use super::fixture::{fails_with, in_memory};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "pairs")]
#[index(indexed)]
struct Pair {
    indexed: u8,
    plain: u8,
}

#[test]
fn an_unreadable_document_fails_a_query_or_leaves_its_pages_full() {
    let db = Database::open::<Pair>(in_memory()).unwrap();
    for id in [1, 3, 4, 5] {
        Pair {
            indexed: 1,
            plain: 1,
        }
        .insert_into(&id, &db)
        .unwrap();
    }
    db.collection::<Pair>()
        .insert_bytes(&2, b"not pot".to_vec())
        .unwrap();
    let filtered = [
        Pair::find(&db).filter(|p| p.indexed.eq(1)),
        Pair::find(&db).filter(|p| p.plain.eq(1)),
    ];
    for query in filtered.clone() {
        fails_with(query.clone().count(), "document 2 of");
        assert_eq!(query.skip_unreadable().count().unwrap(), 4);
    }
    for query in filtered
        .into_iter()
        .chain([Pair::find(&db), Pair::find(&db).order_by(|p| p.plain)])
    {
        fails_with(query.clone().documents(), "document 2 of");
        let page = query.clone().skip_unreadable().page(3, None).unwrap();
        assert_eq!(
            page.items
                .iter()
                .map(|pair| pair.header.id)
                .collect::<Vec<_>>(),
            [1, 3, 4]
        );
        assert_eq!(
            query
                .skip_unreadable()
                .stream()
                .unwrap()
                .collect::<Result<Vec<_>, _>>()
                .unwrap()
                .len(),
            4
        );
    }
}

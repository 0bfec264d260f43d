//! A target that a user or a validator deletes and stores again in one transaction.

use std::time::{SystemTime, UNIX_EPOCH};

use bonsaidb_core::Result;
use bonsaidb_core::access::{Audience, Write, statements};
use bonsaidb_core::find::Findable;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::transaction::{Operation, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use super::fixture::{ANN, Team, fails, open, session_of};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "carts")]
#[access(scope = user, read = owner, write = owner)]
struct Cart {
    user: u64,
    #[expires]
    until: Option<SystemTime>,
}

const CART: Cart = Cart {
    user: ANN,
    until: None,
};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", validate = Self::validate)]
#[access(scope = user, read = owner, write = owner)]
struct Item {
    user: u64,
    #[references(on_delete = cascade)]
    cart: Option<Ref<Cart>>,
}

impl Item {
    /// Creates cart 1 if it is missing. An item without a cart replaces it.
    fn validate(&mut self, _: Option<&Self>, write: &mut Write<'_>) -> Result<()> {
        self.user = write.user_id()?;
        if let Some(old) = write.get::<Cart>(&1)? {
            if self.cart.is_some() {
                return Ok(());
            }
            write.apply(Operation::delete(
                Cart::collection_name(),
                old.header.try_into()?,
            ))?;
        }
        write.apply(Operation::insert_serialized::<Cart>(Some(&1), &CART)?)
    }
}

#[derive(Schema)]
#[schema(name = "shop", collections = [Cart, Item])]
struct Shop;

fn item(cart: Option<u64>) -> Item {
    Item {
        user: ANN,
        cart: cart.map(Ref::new),
    }
}

/// Returns the unrestricted database and that of Ann, whose cart 1 has the items 1 and 2.
fn shop() -> [Database; 2] {
    let db = Database::open::<Shop>(StorageConfiguration::default().memory_only()).unwrap();
    let permissions = Permissions::from(statements(db.schematic(), "default", Audience::Users));
    let ann = session_of::<Shop>(&db, ANN, permissions);
    for id in 1..=2_u64 {
        item(Some(1)).insert_into(&id, &ann).unwrap();
    }
    [db, ann]
}

fn items(db: &Database) -> Vec<u64> {
    let all = Item::find(db).documents().unwrap();
    all.iter().map(|one| one.header.id).collect()
}

#[test]
fn a_user_replaces_a_document_with_its_cascade() {
    let [db, ann] = shop();
    let (old, mut list) = (Cart::get(&1, &ann).unwrap().unwrap(), Transaction::new());
    old.delete_in_transaction(&mut list).unwrap();
    CART.insert_in_transaction(&1, &mut list).unwrap();
    item(Some(1))
        .overwrite_in_transaction(&2, &mut list)
        .unwrap();
    item(Some(1)).insert_in_transaction(&3, &mut list).unwrap();
    list.apply(&ann).unwrap();
    assert_eq!(items(&db), [2, 3]);
}

#[test]
fn a_validator_replaces_a_document_with_its_cascade() {
    let [db, ann] = shop();
    item(None).insert_into(&3, &ann).unwrap();
    assert_eq!(items(&db), [3]);
}

/// Regression: the cascade of the expired cart also deleted the item that was being inserted.
#[test]
fn a_validator_reuses_the_id_of_an_expired_document() {
    let [db, ann] = shop();
    let expired = Cart {
        until: Some(UNIX_EPOCH),
        ..CART
    };
    expired.overwrite_into(&1, &db).unwrap();
    item(Some(1)).insert_into(&3, &ann).unwrap();
    assert_eq!(items(&db), [3]);
}

/// Its issues would stay, because their team is no foreign key.
#[test]
fn a_user_cannot_replace_a_scope() {
    let [_, ann, ..] = open();
    let (old, mut list) = (Team::get(&1, &ann).unwrap().unwrap(), Transaction::new());
    old.delete_in_transaction(&mut list).unwrap();
    Team::default()
        .insert_in_transaction(&1, &mut list)
        .unwrap();
    fails(list.apply(&ann), "was deleted by this transaction");
}

//! An example of aggregating indexes: counts, sums and averages of a shop's orders.

use bonsaidb::core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug, Schema)]
#[schema(name = "shop", collections = [Product, Order])]
struct Shop;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "products")]
#[index(category, reduce = (count, min(cents), max(cents)))]
struct Product {
    #[natural_id]
    name: String,
    category: String,
    cents: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders")]
#[index(customer, reduce = (sum(cents), average(cents), last(product)))]
struct Order {
    customer: String,
    product: String,
    cents: u32,
}

fn main() -> Result<(), bonsaidb::core::Error> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let db = Database::open::<Shop>(StorageConfiguration::new(folder.path()))?;
    for (name, category, cents) in [
        ("saw", "tools", 1900),
        ("axe", "tools", 3500),
        ("pot", "garden", 400),
    ] {
        let (name, category) = (name.to_owned(), category.to_owned());
        Product {
            name,
            category,
            cents,
        }
        .push_into(&db)?;
    }
    for (customer, product) in [("ana", "saw"), ("ben", "pot"), ("ana", "pot")] {
        let Some(product) = Product::get(product, &db)? else {
            continue;
        };
        Order {
            customer: customer.to_owned(),
            product: product.contents.name,
            cents: product.contents.cents,
        }
        .push_into(&db)?;
    }

    for group in Product::by_category(&db).reduce_grouped()? {
        let (count, min, max) = group.value;
        println!("{}: {count}, from {min} to {max} cents", group.key);
    }
    let (revenue, average, last) = Order::by_customer(&db).with_key("ana").reduce()?;
    println!("ana: {revenue} cents, {average} on average, a {last} last");
    assert_eq!((revenue.get(), average.get()), (2300, Some(1150.0)));
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

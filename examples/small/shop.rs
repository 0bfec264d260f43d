//! An example of aggregating indexes: counts, sums and averages of a shop's orders.

use bonsaidb::core::find::{average, count, max, min, sum};
use bonsaidb::prelude::*;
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
#[index(customer, reduce = (sum(cents), average(cents)))]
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

    let prices = Product::find(&db)
        .group_by(|p| p.category)
        .aggregate(|p| (count(), min(p.cents), max(p.cents)))?;
    for (category, (products, lowest, highest)) in prices {
        let (lowest, highest) = (lowest.unwrap_or_default(), highest.unwrap_or_default());
        println!("{category}: {products}, from {lowest} to {highest} cents");
    }
    let (revenue, mean) = Order::find(&db)
        .filter(|o| o.customer.eq("ana"))
        .aggregate(|o| (sum(o.cents), average(o.cents)))?;
    println!("ana: {revenue} cents, {} on average", mean.unwrap_or(0.0));
    assert_eq!((revenue, mean), (2300, Some(1150.0)));
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

//! The initial rows of TPC-C (clause 4.3.3.1). Apart from times, they are the same in each load.

use crate::Result;
use crate::random::{Random, last_name};
use crate::schema::{
    Address, CUSTOMERS, Customer, CustomerId, DELIVERED, DISTRICTS, District, DistrictId,
    FIRST_PAYMENT, History, ITEMS, Item, LineId, Order, OrderId, OrderLine, Stock, StockId,
    WAREHOUSES, Warehouse, now,
};

/// The constant of `NURand` for the last names that are loaded.
const LAST_NAME_CONSTANT: u32 = 157;

/// A row with its id.
#[derive(Clone, Copy)]
pub enum Record<'a> {
    Item(u32, &'a Item),
    Warehouse(u32, &'a Warehouse),
    Stock(StockId, &'a Stock),
    District(DistrictId, &'a District),
    Customer(CustomerId, &'a Customer),
    History(&'a History),
    Order(OrderId, &'a Order),
    NewOrder(OrderId),
    OrderLine(LineId, &'a OrderLine),
}

/// Passes all rows to `store`. Those of one table have ascending ids.
pub fn generate(mut store: impl FnMut(Record<'_>) -> Result) -> Result {
    let random = &mut Random(0);
    for id in 1..=ITEMS {
        let item = Item {
            image: random.between(1, 10_000),
            name: random.text(14, 24),
            price: random.between(100, 10_000).into(),
            data: product_data(random),
        };
        store(Record::Item(id, &item))?;
    }
    let district_ytd = i64::from(CUSTOMERS) * FIRST_PAYMENT;
    for w in 1..=WAREHOUSES {
        let warehouse = Warehouse {
            name: random.text(6, 10),
            address: address(random),
            tax: random.between(0, 2_000).into(),
            ytd: i64::from(DISTRICTS) * district_ytd,
        };
        store(Record::Warehouse(w, &warehouse))?;
        for item in 1..=ITEMS {
            let stock = Stock {
                quantity: random.between(10, 100),
                district_info: (0..DISTRICTS).map(|_| random.text(24, 24)).collect(),
                ytd: 0,
                order_count: 0,
                remote_count: 0,
                data: product_data(random),
            };
            store(Record::Stock((w, item), &stock))?;
        }
        for d in 1..=DISTRICTS {
            let district = District {
                name: random.text(6, 10),
                address: address(random),
                tax: random.between(0, 2_000).into(),
                ytd: district_ytd,
                next_order: CUSTOMERS + 1,
            };
            store(Record::District((w, d), &district))?;
            customers((w, d), random, &mut store)?;
            orders((w, d), random, &mut store)?;
        }
    }
    Ok(())
}

fn customers(
    (warehouse, district): DistrictId,
    random: &mut Random,
    store: &mut impl FnMut(Record<'_>) -> Result,
) -> Result {
    for number in 1..=CUSTOMERS {
        let id = (warehouse, district, number);
        let name = if number <= 1_000 {
            number - 1
        } else {
            random.non_uniform(255, LAST_NAME_CONSTANT, 0, 999)
        };
        let customer = Customer {
            warehouse,
            district,
            first_name: random.text(8, 16),
            middle_name: "OE".to_owned(),
            last_name: last_name(name),
            address: address(random),
            phone: random.digits(16),
            since: now(),
            credit: if random.percent(10) { "BC" } else { "GC" }.to_owned(),
            credit_limit: 5_000_000,
            discount: random.between(0, 5_000).into(),
            balance: -FIRST_PAYMENT,
            ytd_payment: FIRST_PAYMENT,
            payment_count: 1,
            delivery_count: 0,
            data: random.text(300, 500),
        };
        store(Record::Customer(id, &customer))?;
        store(Record::History(&History {
            customer: id,
            warehouse,
            district,
            paid_at: now(),
            amount: FIRST_PAYMENT,
            data: random.text(12, 24),
        }))?;
    }
    Ok(())
}

fn orders(
    (warehouse, district): DistrictId,
    random: &mut Random,
    store: &mut impl FnMut(Record<'_>) -> Result,
) -> Result {
    let mut shuffled = (1..=CUSTOMERS).collect::<Vec<_>>();
    for last in (1..CUSTOMERS).rev() {
        shuffled.swap(last as usize, random.between(0, last) as usize);
    }
    for (number, customer) in (1..=CUSTOMERS).zip(shuffled) {
        let is_delivered = number <= DELIVERED;
        let order = Order {
            warehouse,
            district,
            customer,
            entered_at: now(),
            carrier: is_delivered.then(|| random.between(1, 10)),
            line_count: random.between(5, 15),
            is_all_local: true,
        };
        store(Record::Order((warehouse, district, number), &order))?;
        if !is_delivered {
            store(Record::NewOrder((warehouse, district, number)))?;
        }
        for position in 1..=order.line_count {
            let line = OrderLine {
                item: random.between(1, ITEMS),
                supplier: warehouse,
                delivered_at: is_delivered.then_some(order.entered_at),
                quantity: 5,
                amount: if is_delivered {
                    0
                } else {
                    random.between(1, 999_999).into()
                },
                district_info: random.text(24, 24),
            };
            store(Record::OrderLine(
                (warehouse, district, number, position),
                &line,
            ))?;
        }
    }
    Ok(())
}

fn address(random: &mut Random) -> Address {
    Address {
        street_1: random.text(10, 20),
        street_2: random.text(10, 20),
        city: random.text(10, 20),
        state: random.text(2, 2),
        zip: random.digits(4) + "11111",
    }
}

/// Returns 26 to 50 characters, which contain `ORIGINAL` in a tenth of the cases.
fn product_data(random: &mut Random) -> String {
    let length = random.between(26, 50);
    let mut data = random.text(length, length);
    if random.percent(10) {
        let start = random.between(0, length - 8) as usize;
        data.replace_range(start..start + 8, "ORIGINAL");
    }
    data
}

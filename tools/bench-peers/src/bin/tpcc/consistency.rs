//! The consistency conditions of TPC-C (clause 3.3.2), and the check that the database has exactly the acknowledged commits.

use crate::Result;
use crate::engine::Engine;
use crate::schema::{CUSTOMERS, DELIVERED, DISTRICTS, FIRST_PAYMENT, WAREHOUSES};

pub struct WarehouseTotals {
    pub ytd: i64,
    /// The sum of the order counts of its stock.
    pub stock_orders: i64,
    pub districts: Vec<DistrictTotals>,
}

/// The counts and sums of one district. The first and the last of no orders are 0.
#[derive(Debug, Default)]
pub struct DistrictTotals {
    pub ytd: i64,
    pub next_order: i64,
    pub orders: i64,
    pub last_order: i64,
    pub orders_without_carrier: i64,
    /// The sum of the line counts of its orders.
    pub line_counts: i64,
    pub new_orders: i64,
    pub first_new_order: i64,
    pub last_new_order: i64,
    pub lines: i64,
    /// The lines of the orders that were not loaded.
    pub added_lines: i64,
    pub delivered_amount: i64,
    pub payments: i64,
    pub paid_amount: i64,
    /// The sum of the balances and the payments of its customers.
    pub customer_amount: i64,
}

/// The sums of the transactions that the database has acknowledged.
#[derive(Default)]
pub struct Commits {
    pub orders: i64,
    pub deliveries: i64,
    pub payments: i64,
    pub paid_amount: i64,
}

/// Fails with the first condition that does not hold.
pub fn check(engine: &dyn Engine, commits: &Commits) -> Result {
    let (mut districts, mut stock_orders) = (Vec::new(), 0);
    for w in 1..=WAREHOUSES {
        let warehouse = engine.totals(w)?;
        let ytd = warehouse
            .districts
            .iter()
            .map(|district| district.ytd)
            .sum();
        equal(&format!("condition 1 in warehouse {w}"), warehouse.ytd, ytd)?;
        for (d, district) in (1..=DISTRICTS).zip(&warehouse.districts) {
            check_district(district)
                .map_err(|error| format!("{error}, in district ({w}, {d}): {district:?}"))?;
        }
        stock_orders += warehouse.stock_orders;
        districts.extend(warehouse.districts);
    }

    let sum = |total: fn(&DistrictTotals) -> i64| districts.iter().map(total).sum::<i64>();
    let customers = i64::from(WAREHOUSES * DISTRICTS * CUSTOMERS);
    let waiting = i64::from(WAREHOUSES * DISTRICTS * (CUSTOMERS - DELIVERED));
    let waiting = waiting + commits.orders - commits.deliveries;
    let paid = customers * FIRST_PAYMENT + commits.paid_amount;
    equal(
        "the order counts of the stock",
        stock_orders,
        sum(|d| d.added_lines),
    )?;
    equal(
        "the number of orders",
        sum(|d| d.orders),
        customers + commits.orders,
    )?;
    equal("the number of new orders", sum(|d| d.new_orders), waiting)?;
    equal(
        "the number of payments",
        sum(|d| d.payments),
        customers + commits.payments,
    )?;
    equal("the sum of the payments", sum(|d| d.paid_amount), paid)
}

/// Conditions 5 and 12 are checked as sums over the district. Condition 8 follows from 1 and 9.
fn check_district(d: &DistrictTotals) -> Result {
    equal("condition 2", d.last_order, d.next_order - 1)?;
    if d.new_orders > 0 {
        equal("condition 2", d.last_new_order, d.next_order - 1)?;
        equal(
            "condition 3",
            d.new_orders,
            d.last_new_order - d.first_new_order + 1,
        )?;
    }
    equal("condition 4", d.line_counts, d.lines)?;
    equal("condition 5", d.orders_without_carrier, d.new_orders)?;
    equal("condition 9", d.ytd, d.paid_amount)?;
    equal("condition 12", d.customer_amount, d.delivered_amount)
}

fn equal(name: &str, actual: i64, expected: i64) -> Result {
    if actual == expected {
        Ok(())
    } else {
        Err(format!("the check of {name} fails: {actual} is not {expected}").into())
    }
}

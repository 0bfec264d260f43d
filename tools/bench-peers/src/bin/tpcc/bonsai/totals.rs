//! The counts and sums of the consistency conditions, read from BonsaiDb.

use bonsaidb::prelude::*;

use crate::Result;
use crate::consistency::{DistrictTotals, WarehouseTotals};
use crate::schema::{
    CUSTOMERS, Customer, DISTRICTS, District, History, NewOrder, Order, OrderLine, Stock, Warehouse,
};

pub fn of_warehouse(w: u32, db: &impl Connection) -> Result<WarehouseTotals> {
    let order_counts = Stock::find(db)
        .filter(|s| s.id().in_range((w, 0)..=(w, u32::MAX)))
        .select(|s| s.order_count)
        .rows()?;
    let districts = (1..=DISTRICTS).map(|d| of_district(w, d, db));
    Ok(WarehouseTotals {
        ytd: Warehouse::get(&w, db)?.ok_or("no warehouse")?.contents.ytd,
        stock_orders: order_counts.into_iter().map(i64::from).sum(),
        districts: districts.collect::<Result<_>>()?,
    })
}

fn of_district(w: u32, d: u32, db: &impl Connection) -> Result<DistrictTotals> {
    let district = District::get(&(w, d), db)?.ok_or("no district")?.contents;
    let mut totals = DistrictTotals {
        ytd: district.ytd,
        next_order: district.next_order.into(),
        ..DistrictTotals::default()
    };
    let ids = || (w, d, 0)..=(w, d, u32::MAX);

    let orders = Order::find(db).filter(|o| o.id().in_range(ids()));
    for order in orders.documents()? {
        totals.orders += 1;
        totals.last_order = order.header.id.2.into();
        totals.orders_without_carrier += i64::from(order.contents.carrier.is_none());
        totals.line_counts += i64::from(order.contents.line_count);
    }
    let new_orders = NewOrder::find(db).filter(|n| n.id().in_range(ids()));
    for order in new_orders.documents()? {
        totals.new_orders += 1;
        totals.last_new_order = order.header.id.2.into();
        if totals.new_orders == 1 {
            totals.first_new_order = totals.last_new_order;
        }
    }
    let line_ids = (w, d, 0, 0)..=(w, d, u32::MAX, u32::MAX);
    let lines = OrderLine::find(db).filter(|l| l.id().in_range(line_ids));
    for line in lines.documents()? {
        totals.lines += 1;
        totals.added_lines += i64::from(line.header.id.2 > CUSTOMERS);
        if line.contents.delivered_at.is_some() {
            totals.delivered_amount += line.contents.amount;
        }
    }
    let history = History::find(db).filter(|h| h.warehouse.eq(w) & h.district.eq(d));
    for amount in history.select(|h| h.amount).rows()? {
        totals.payments += 1;
        totals.paid_amount += amount;
    }
    let customers = Customer::find(db).filter(|c| c.id().in_range(ids()));
    for (balance, paid) in customers.select(|c| (c.balance, c.ytd_payment)).rows()? {
        totals.customer_amount += balance + paid;
    }
    Ok(totals)
}

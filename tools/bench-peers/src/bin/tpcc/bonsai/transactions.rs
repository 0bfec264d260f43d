//! The five transactions in BonsaiDb, as a new user would write them: they get and change whole documents, one by one.

use std::hint::black_box;

use bonsaidb::core::transaction::Tx;
use bonsaidb::prelude::*;

use crate::Result;
use crate::engine::UnknownItem;
use crate::inputs::{CustomerChoice, Payment, Purchase, is_original, middle, total};
use crate::schema::{
    Customer, DISTRICTS, District, DistrictId, History, Item, NewOrder, Order, OrderId, OrderLine,
    Stock, Warehouse, now,
};

pub fn new_order(purchase: &Purchase, tx: &mut Tx<'_>) -> Result<i64> {
    let (w, d, c) = purchase.customer;
    let warehouse = Warehouse::get(&w, tx)?.ok_or("no warehouse")?;
    let district = tx.get_mut::<District>(&(w, d))?;
    let (number, taxes) = (district.next_order, warehouse.contents.tax + district.tax);
    district.next_order += 1;
    let customer = Customer::get(&(w, d, c), tx)?.ok_or("no customer")?;

    let order = Order {
        warehouse: w,
        district: d,
        customer: c,
        entered_at: now(),
        carrier: None,
        line_count: purchase.line_count(),
        is_all_local: purchase.is_all_local(),
    };
    order.insert_into(&(w, d, number), tx)?;
    NewOrder {}.insert_into(&(w, d, number), tx)?;

    let mut sum = 0;
    for (position, line) in (1_u32..).zip(&purchase.lines) {
        let item = Item::get(&line.item, tx)?.ok_or(UnknownItem)?.contents;
        let stock = tx.get_mut::<Stock>(&(line.supplier, line.item))?;
        stock.quantity = line.remaining(stock.quantity);
        stock.ytd += line.quantity;
        stock.order_count += 1;
        stock.remote_count += u32::from(line.supplier != w);
        black_box(is_original(&item.data) && is_original(&stock.data));

        let order_line = OrderLine {
            item: line.item,
            supplier: line.supplier,
            delivered_at: None,
            quantity: line.quantity,
            amount: item.price * i64::from(line.quantity),
            district_info: stock.district_info[d as usize - 1].clone(),
        };
        sum += order_line.amount;
        order_line.insert_into(&(w, d, number, position), tx)?;
    }
    Ok(total(sum, customer.contents.discount, taxes))
}

pub fn pay(payment: &Payment, tx: &mut Tx<'_>) -> Result<i64> {
    let ((w, d), amount) = (payment.district, payment.amount);
    let warehouse = tx.get_mut::<Warehouse>(&w)?;
    warehouse.ytd += amount;
    let warehouse_name = warehouse.name.clone();
    let district = tx.get_mut::<District>(&(w, d))?;
    district.ytd += amount;
    let data = format!("{warehouse_name}    {}", district.name);

    let mut customer = find_customer(&payment.customer, tx)?;
    customer.contents.balance -= amount;
    customer.contents.ytd_payment += amount;
    customer.contents.payment_count += 1;
    if customer.contents.credit == "BC" {
        customer.contents.data = payment.noted(customer.header.id, &customer.contents.data);
    }
    customer.update(tx)?;

    let history = History {
        customer: customer.header.id,
        warehouse: w,
        district: d,
        paid_at: now(),
        amount,
        data,
    };
    history.push_into(tx)?;
    Ok(customer.contents.balance)
}

pub fn order_status(choice: &CustomerChoice, tx: &impl Connection) -> Result<i64> {
    let customer = find_customer(choice, tx)?;
    let (w, d, c) = customer.header.id;
    let order = Order::find(tx)
        .filter(|o| o.warehouse.eq(w) & o.district.eq(d) & o.customer.eq(c))
        .order_by(|o| o.id().desc())
        .first()?
        .ok_or("no order")?;
    let lines = lines_of(order.header.id, tx)?;
    let sum = lines.iter().map(|line| line.contents.amount).sum::<i64>();
    Ok(customer.contents.balance + i64::from(order.header.id.2) + sum)
}

pub fn deliver(w: u32, carrier: u32, tx: &mut Tx<'_>) -> Result<i64> {
    let (mut delivered, time) = (0, now());
    for d in 1..=DISTRICTS {
        let oldest = NewOrder::find(tx)
            .filter(|n| n.id().in_range((w, d, 0)..=(w, d, u32::MAX)))
            .first()?;
        let Some(oldest) = oldest else { continue };
        let id = oldest.header.id;
        oldest.delete(tx)?;

        let order = tx.get_mut::<Order>(&id)?;
        order.carrier = Some(carrier);
        let customer_id = (w, d, order.customer);

        let mut sum = 0;
        for mut line in lines_of(id, tx)? {
            sum += line.contents.amount;
            line.contents.delivered_at = Some(time);
            line.update(tx)?;
        }

        let customer = tx.get_mut::<Customer>(&customer_id)?;
        customer.balance += sum;
        customer.delivery_count += 1;
        delivered += 1;
    }
    Ok(delivered)
}

/// Runs outside a transaction, which clause 2.8.2.3 allows.
pub fn stock_level((w, d): DistrictId, threshold: u32, db: &impl Connection) -> Result<i64> {
    let district = District::get(&(w, d), db)?.ok_or("no district")?;
    let next = district.contents.next_order;
    let items = OrderLine::find(db)
        .filter(|l| l.id().in_range((w, d, next - 20, 0_u32)..(w, d, next, 0)))
        .select(|l| l.item)
        .rows()?;
    let low = Stock::find(db)
        .filter(|s| s.id().is_in(items.iter().map(|&item| (w, item))) & s.quantity.lt(threshold))
        .count()?;
    Ok(low.try_into()?)
}

fn find_customer(
    choice: &CustomerChoice,
    tx: &impl Connection,
) -> Result<CollectionDocument<Customer>> {
    let customer = match choice {
        CustomerChoice::Id(id) => Customer::get(id, tx)?,
        CustomerChoice::LastName((w, d), name) => middle(
            Customer::find(tx)
                .filter(|c| c.warehouse.eq(w) & c.district.eq(d) & c.last_name.eq(name))
                .order_by(|c| c.first_name)
                .documents()?,
        ),
    };
    Ok(customer.ok_or("no customer")?)
}

fn lines_of(
    (w, d, order): OrderId,
    tx: &impl Connection,
) -> Result<Vec<CollectionDocument<OrderLine>>> {
    Ok(OrderLine::find(tx)
        .filter(|l| l.id().in_range((w, d, order, 0)..=(w, d, order, u32::MAX)))
        .documents()?)
}

//! The five transactions and the lookups in SQL. They select the columns that they need, and those that TPC-C displays.

use std::hint::black_box;
use std::sync::LazyLock;

use super::Statements;
use crate::Result;
use crate::engine::UnknownItem;
use crate::inputs::{CustomerChoice, Input, Line, Payment, Purchase, is_original, middle, total};
use crate::schema::{CustomerId, DISTRICTS, DistrictId, OrderId, now};

/// The query of a stock row for each district, which has a column of its own.
static SELECT_STOCK: LazyLock<Vec<String>> = LazyLock::new(|| {
    let select = |d: u32| {
        format!(
            "SELECT s_quantity, s_data, s_dist_{d:02} FROM stock WHERE s_w_id = ?1 AND s_i_id = ?2"
        )
    };
    (1..=DISTRICTS).map(select).collect()
});

/// Runs the statements of a transaction. The caller begins and ends it.
pub fn execute(input: &Input, db: &impl Statements) -> Result<i64> {
    match input {
        Input::NewOrder(purchase) => new_order(purchase, db),
        Input::Payment(payment) => pay(payment, db),
        Input::OrderStatus(customer) => order_status(customer, db),
        Input::Delivery { warehouse, carrier } => deliver(*warehouse, *carrier, db),
        Input::StockLevel {
            district,
            threshold,
        } => stock_level(*district, *threshold, db),
    }
}

/// Inserts the missing tags, and returns their number. The caller begins and ends the transaction.
pub fn look_up(names: &[String], db: &impl Statements) -> Result<usize> {
    let mut inserted = 0;
    for name in names {
        let select = "SELECT id FROM tags WHERE name = ?1";
        let id = db.optional(select, values![name], |row| row.integer(0))?;
        if id.is_none() {
            db.execute("INSERT INTO tags (name) VALUES (?1)", values![name])?;
            inserted += 1;
        }
    }
    Ok(inserted)
}

fn new_order(purchase: &Purchase, db: &impl Statements) -> Result<i64> {
    let (w, d, c) = purchase.customer;
    let [warehouse_tax] = db.integers("SELECT w_tax FROM warehouse WHERE w_id = ?1", values![w])?;
    let [district_tax, number] = db.integers(
        "SELECT d_tax, d_next_o_id FROM district WHERE d_w_id = ?1 AND d_id = ?2",
        values![w, d],
    )?;
    db.execute(
        "UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = ?1 AND d_id = ?2",
        values![w, d],
    )?;
    let [discount] = db.integers(
        "SELECT c_discount, c_last, c_credit FROM customer \
         WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
        values![w, d, c],
    )?;
    let (line_count, is_all_local) = (purchase.line_count(), purchase.is_all_local());
    db.execute(
        "INSERT INTO orders VALUES (?1, ?2, ?3, ?4, ?5, NULL, ?6, ?7)",
        values![w, d, number, c, now(), line_count, is_all_local],
    )?;
    db.execute(
        "INSERT INTO new_order VALUES (?1, ?2, ?3)",
        values![w, d, number],
    )?;

    let (order, mut sum) = ((w, d, u32::try_from(number)?), 0);
    for (position, line) in (1_u32..).zip(&purchase.lines) {
        sum += add_line(order, position, line, db)?;
    }
    Ok(total(sum, discount, warehouse_tax + district_tax))
}

/// Takes the item from the stock, inserts the line, and returns its amount.
fn add_line(
    (w, d, order): OrderId,
    position: u32,
    line: &Line,
    db: &impl Statements,
) -> Result<i64> {
    let Line {
        item,
        supplier,
        quantity,
    } = *line;
    let (price, is_brand) = db
        .optional(
            "SELECT i_price, i_data, i_name FROM item WHERE i_id = ?1",
            values![item],
            |row| Ok((row.integer(0)?, is_original(row.text(1)?))),
        )?
        .ok_or(UnknownItem)?;
    let select = &SELECT_STOCK[d as usize - 1];
    let (in_stock, info) = db.one(select, values![supplier, item], |row| {
        black_box(is_brand && is_original(row.text(1)?));
        Ok((u32::try_from(row.integer(0)?)?, row.text(2)?.to_owned()))
    })?;
    let (remaining, is_remote) = (line.remaining(in_stock), supplier != w);
    db.execute(
        "UPDATE stock SET s_quantity = ?3, s_ytd = s_ytd + ?4, s_order_cnt = s_order_cnt + 1, \
         s_remote_cnt = s_remote_cnt + ?5 WHERE s_w_id = ?1 AND s_i_id = ?2",
        values![supplier, item, remaining, quantity, is_remote],
    )?;
    let amount = price * i64::from(quantity);
    db.execute(
        "INSERT INTO order_line VALUES (?1, ?2, ?3, ?4, ?5, ?6, NULL, ?7, ?8, ?9)",
        values![
            w, d, order, position, item, supplier, quantity, amount, &info
        ],
    )?;
    Ok(amount)
}

fn pay(payment: &Payment, db: &impl Statements) -> Result<i64> {
    let ((w, d), amount) = (payment.district, payment.amount);
    db.execute(
        "UPDATE warehouse SET w_ytd = w_ytd + ?2 WHERE w_id = ?1",
        values![w, amount],
    )?;
    let warehouse_name = db.one(
        "SELECT w_name, w_street_1, w_street_2, w_city, w_state, w_zip FROM warehouse \
         WHERE w_id = ?1",
        values![w],
        |row| Ok(row.text(0)?.to_owned()),
    )?;
    db.execute(
        "UPDATE district SET d_ytd = d_ytd + ?3 WHERE d_w_id = ?1 AND d_id = ?2",
        values![w, d, amount],
    )?;
    let data = db.one(
        "SELECT d_name, d_street_1, d_street_2, d_city, d_state, d_zip FROM district \
         WHERE d_w_id = ?1 AND d_id = ?2",
        values![w, d],
        |row| Ok(format!("{warehouse_name}    {}", row.text(0)?)),
    )?;

    let id = find_customer(&payment.customer, db)?;
    let balance = charge(id, payment, db)?;
    db.execute(
        "INSERT INTO history VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
        values![id.0, id.1, id.2, w, d, now(), amount, &data],
    )?;
    Ok(balance)
}

/// Books a payment for the customer, and returns the new balance.
fn charge((w, d, c): CustomerId, payment: &Payment, db: &impl Statements) -> Result<i64> {
    let (balance, has_bad_credit) = db.one(
        "SELECT c_balance, c_credit, c_first, c_middle, c_last, c_street_1, c_street_2, c_city, \
         c_state, c_zip, c_phone, c_since, c_credit_lim, c_discount FROM customer \
         WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
        values![w, d, c],
        |row| Ok((row.integer(0)?, row.text(1)? == "BC")),
    )?;
    if has_bad_credit {
        let data = db.one(
            "SELECT c_data FROM customer WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
            values![w, d, c],
            |row| Ok(payment.noted((w, d, c), row.text(0)?)),
        )?;
        db.execute(
            "UPDATE customer SET c_balance = c_balance - ?4, c_ytd_payment = c_ytd_payment + ?4, \
             c_payment_cnt = c_payment_cnt + 1, c_data = ?5 \
             WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
            values![w, d, c, payment.amount, &data],
        )?;
    } else {
        db.execute(
            "UPDATE customer SET c_balance = c_balance - ?4, c_ytd_payment = c_ytd_payment + ?4, \
             c_payment_cnt = c_payment_cnt + 1 WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
            values![w, d, c, payment.amount],
        )?;
    }
    Ok(balance - payment.amount)
}

fn order_status(choice: &CustomerChoice, db: &impl Statements) -> Result<i64> {
    let (w, d, c) = find_customer(choice, db)?;
    let [balance] = db.integers(
        "SELECT c_balance, c_first, c_middle, c_last FROM customer \
         WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
        values![w, d, c],
    )?;
    let [order] = db.integers(
        "SELECT o_id, o_entry_d, o_carrier_id FROM orders \
         WHERE o_w_id = ?1 AND o_d_id = ?2 AND o_c_id = ?3 ORDER BY o_id DESC LIMIT 1",
        values![w, d, c],
    )?;
    let mut sum = 0;
    db.each(
        "SELECT ol_amount, ol_i_id, ol_supply_w_id, ol_quantity, ol_delivery_d FROM order_line \
         WHERE ol_w_id = ?1 AND ol_d_id = ?2 AND ol_o_id = ?3",
        values![w, d, order],
        |row| {
            sum += row.integer(0)?;
            Ok(())
        },
    )?;
    Ok(balance + order + sum)
}

fn deliver(w: u32, carrier: u32, db: &impl Statements) -> Result<i64> {
    let (mut delivered, time) = (0, now());
    for d in 1..=DISTRICTS {
        let oldest = db.optional(
            "SELECT no_o_id FROM new_order WHERE no_w_id = ?1 AND no_d_id = ?2 \
             ORDER BY no_o_id LIMIT 1",
            values![w, d],
            |row| row.integer(0),
        )?;
        let Some(order) = oldest else { continue };
        db.execute(
            "DELETE FROM new_order WHERE no_w_id = ?1 AND no_d_id = ?2 AND no_o_id = ?3",
            values![w, d, order],
        )?;
        let [customer] = db.integers(
            "SELECT o_c_id FROM orders WHERE o_w_id = ?1 AND o_d_id = ?2 AND o_id = ?3",
            values![w, d, order],
        )?;
        db.execute(
            "UPDATE orders SET o_carrier_id = ?4 WHERE o_w_id = ?1 AND o_d_id = ?2 AND o_id = ?3",
            values![w, d, order, carrier],
        )?;
        db.execute(
            "UPDATE order_line SET ol_delivery_d = ?4 \
             WHERE ol_w_id = ?1 AND ol_d_id = ?2 AND ol_o_id = ?3",
            values![w, d, order, time],
        )?;
        let [sum] = db.integers(
            "SELECT CAST(sum(ol_amount) AS BIGINT) FROM order_line \
             WHERE ol_w_id = ?1 AND ol_d_id = ?2 AND ol_o_id = ?3",
            values![w, d, order],
        )?;
        db.execute(
            "UPDATE customer SET c_balance = c_balance + ?4, c_delivery_cnt = c_delivery_cnt + 1 \
             WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_id = ?3",
            values![w, d, customer, sum],
        )?;
        delivered += 1;
    }
    Ok(delivered)
}

fn stock_level((w, d): DistrictId, threshold: u32, db: &impl Statements) -> Result<i64> {
    let [next] = db.integers(
        "SELECT d_next_o_id FROM district WHERE d_w_id = ?1 AND d_id = ?2",
        values![w, d],
    )?;
    // `CROSS JOIN` makes SQLite begin with the lines.
    let [low] = db.integers(
        "SELECT count(DISTINCT s_i_id) FROM order_line CROSS JOIN stock \
         WHERE ol_w_id = ?1 AND ol_d_id = ?2 AND ol_o_id >= ?3 AND ol_o_id < ?4 \
         AND s_w_id = ?1 AND s_i_id = ol_i_id AND s_quantity < ?5",
        values![w, d, next - 20, next, threshold],
    )?;
    Ok(low)
}

fn find_customer(choice: &CustomerChoice, db: &impl Statements) -> Result<CustomerId> {
    let ((w, d), name) = match choice {
        CustomerChoice::Id(id) => return Ok(*id),
        CustomerChoice::LastName(district, name) => (*district, name),
    };
    let mut namesakes = Vec::new();
    db.each(
        "SELECT c_id FROM customer WHERE c_w_id = ?1 AND c_d_id = ?2 AND c_last = ?3 \
         ORDER BY c_first",
        values![w, d, name],
        |row| {
            namesakes.push(u32::try_from(row.integer(0)?)?);
            Ok(())
        },
    )?;
    Ok((w, d, middle(namesakes).ok_or("no customer")?))
}

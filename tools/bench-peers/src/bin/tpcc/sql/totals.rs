//! The counts and sums of the consistency conditions, read by SQL.

use super::Statements;
use crate::Result;
use crate::consistency::{DistrictTotals, WarehouseTotals};
use crate::schema::{CUSTOMERS, DISTRICTS};

pub fn of_warehouse(w: u32, db: &impl Statements) -> Result<WarehouseTotals> {
    let [ytd] = db.integers("SELECT w_ytd FROM warehouse WHERE w_id = ?1", values![w])?;
    let [stock_orders] = db.integers(
        "SELECT CAST(sum(s_order_cnt) AS BIGINT) FROM stock WHERE s_w_id = ?1",
        values![w],
    )?;
    let districts = (1..=DISTRICTS).map(|d| of_district(w, d, db));
    Ok(WarehouseTotals {
        ytd,
        stock_orders,
        districts: districts.collect::<Result<_>>()?,
    })
}

fn of_district(w: u32, d: u32, db: &impl Statements) -> Result<DistrictTotals> {
    let [ytd, next_order] = db.integers(
        "SELECT d_ytd, d_next_o_id FROM district WHERE d_w_id = ?1 AND d_id = ?2",
        values![w, d],
    )?;
    let [orders, last_order, orders_without_carrier, line_counts] = db.integers(
        "SELECT count(*), max(o_id), count(*) - count(o_carrier_id), CAST(sum(o_ol_cnt) AS BIGINT)
         FROM orders WHERE o_w_id = ?1 AND o_d_id = ?2",
        values![w, d],
    )?;
    let [new_orders, first_new_order, last_new_order] = db.integers(
        "SELECT count(*), coalesce(min(no_o_id), 0), coalesce(max(no_o_id), 0)
         FROM new_order WHERE no_w_id = ?1 AND no_d_id = ?2",
        values![w, d],
    )?;
    let [lines, added_lines, delivered_amount] = db.integers(
        "SELECT count(*), count(*) FILTER (WHERE ol_o_id > ?3),
             CAST(sum(ol_amount) FILTER (WHERE ol_delivery_d IS NOT NULL) AS BIGINT)
         FROM order_line WHERE ol_w_id = ?1 AND ol_d_id = ?2",
        values![w, d, CUSTOMERS],
    )?;
    let [payments, paid_amount] = db.integers(
        "SELECT count(*), CAST(sum(h_amount) AS BIGINT)
         FROM history WHERE h_w_id = ?1 AND h_d_id = ?2",
        values![w, d],
    )?;
    let [customer_amount] = db.integers(
        "SELECT CAST(sum(c_balance + c_ytd_payment) AS BIGINT)
         FROM customer WHERE c_w_id = ?1 AND c_d_id = ?2",
        values![w, d],
    )?;
    Ok(DistrictTotals {
        ytd,
        next_order,
        orders,
        last_order,
        orders_without_carrier,
        line_counts,
        new_orders,
        first_new_order,
        last_new_order,
        lines,
        added_lines,
        delivered_amount,
        payments,
        paid_amount,
        customer_amount,
    })
}

//! The tables of TPC-C in SQL, and the columns of their initial rows.

use super::Value;
use crate::population::Record;
use crate::schema::Address;

/// The schema in SQLite's dialect.
pub const SCHEMA: &str = "
CREATE TABLE warehouse (
    w_id INTEGER PRIMARY KEY, w_name TEXT, w_tax INTEGER, w_ytd INTEGER,
    w_street_1 TEXT, w_street_2 TEXT, w_city TEXT, w_state TEXT, w_zip TEXT
);
CREATE TABLE district (
    d_w_id INTEGER, d_id INTEGER, d_name TEXT, d_tax INTEGER, d_ytd INTEGER, d_next_o_id INTEGER,
    d_street_1 TEXT, d_street_2 TEXT, d_city TEXT, d_state TEXT, d_zip TEXT,
    PRIMARY KEY (d_w_id, d_id)
) WITHOUT ROWID;
CREATE TABLE customer (
    c_w_id INTEGER, c_d_id INTEGER, c_id INTEGER, c_first TEXT, c_middle TEXT, c_last TEXT,
    c_phone TEXT, c_since INTEGER, c_credit TEXT, c_credit_lim INTEGER, c_discount INTEGER,
    c_balance INTEGER, c_ytd_payment INTEGER, c_payment_cnt INTEGER, c_delivery_cnt INTEGER,
    c_street_1 TEXT, c_street_2 TEXT, c_city TEXT, c_state TEXT, c_zip TEXT, c_data TEXT,
    PRIMARY KEY (c_w_id, c_d_id, c_id)
) WITHOUT ROWID;
CREATE INDEX customer_by_name ON customer (c_w_id, c_d_id, c_last, c_first);
CREATE TABLE history (
    h_c_w_id INTEGER, h_c_d_id INTEGER, h_c_id INTEGER, h_w_id INTEGER, h_d_id INTEGER,
    h_date INTEGER, h_amount INTEGER, h_data TEXT
);
CREATE TABLE orders (
    o_w_id INTEGER, o_d_id INTEGER, o_id INTEGER, o_c_id INTEGER, o_entry_d INTEGER,
    o_carrier_id INTEGER, o_ol_cnt INTEGER, o_all_local INTEGER,
    PRIMARY KEY (o_w_id, o_d_id, o_id)
) WITHOUT ROWID;
CREATE INDEX orders_by_customer ON orders (o_w_id, o_d_id, o_c_id, o_id);
CREATE TABLE new_order (
    no_w_id INTEGER, no_d_id INTEGER, no_o_id INTEGER,
    PRIMARY KEY (no_w_id, no_d_id, no_o_id)
) WITHOUT ROWID;
CREATE TABLE order_line (
    ol_w_id INTEGER, ol_d_id INTEGER, ol_o_id INTEGER, ol_number INTEGER, ol_i_id INTEGER,
    ol_supply_w_id INTEGER, ol_delivery_d INTEGER, ol_quantity INTEGER, ol_amount INTEGER,
    ol_dist_info TEXT,
    PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number)
) WITHOUT ROWID;
CREATE TABLE item (
    i_id INTEGER PRIMARY KEY, i_im_id INTEGER, i_name TEXT, i_price INTEGER, i_data TEXT
);
CREATE TABLE stock (
    s_w_id INTEGER, s_i_id INTEGER, s_quantity INTEGER, s_ytd INTEGER, s_order_cnt INTEGER,
    s_remote_cnt INTEGER, s_data TEXT,
    s_dist_01 TEXT, s_dist_02 TEXT, s_dist_03 TEXT, s_dist_04 TEXT, s_dist_05 TEXT,
    s_dist_06 TEXT, s_dist_07 TEXT, s_dist_08 TEXT, s_dist_09 TEXT, s_dist_10 TEXT,
    PRIMARY KEY (s_w_id, s_i_id)
) WITHOUT ROWID;
CREATE TABLE tags (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);
";

/// Returns the table of a record, and its values in the order of the columns.
pub fn columns(record: Record<'_>) -> (&'static str, Vec<Value<'_>>) {
    let mut all = Vec::new();
    let table = match record {
        Record::Item(id, r) => {
            all.extend_from_slice(values![id, r.image, &r.name, r.price, &r.data]);
            "item"
        }
        Record::Warehouse(id, r) => {
            all.extend_from_slice(values![id, &r.name, r.tax, r.ytd]);
            all.extend(address(&r.address));
            "warehouse"
        }
        Record::Stock((w, item), r) => {
            all.extend_from_slice(values![w, item, r.quantity, r.ytd, r.order_count]);
            all.extend_from_slice(values![r.remote_count, &r.data]);
            all.extend(r.district_info.iter().map(Value::from));
            "stock"
        }
        Record::District((w, d), r) => {
            all.extend_from_slice(values![w, d, &r.name, r.tax, r.ytd, r.next_order]);
            all.extend(address(&r.address));
            "district"
        }
        Record::Customer((w, d, c), r) => {
            all.extend_from_slice(values![w, d, c, &r.first_name, &r.middle_name]);
            all.extend_from_slice(values![&r.last_name, &r.phone, r.since, &r.credit]);
            all.extend_from_slice(values![r.credit_limit, r.discount, r.balance]);
            all.extend_from_slice(values![r.ytd_payment, r.payment_count, r.delivery_count]);
            all.extend(address(&r.address));
            all.push(Value::from(&r.data));
            "customer"
        }
        Record::History(r) => {
            let (w, d, c) = r.customer;
            all.extend_from_slice(values![w, d, c, r.warehouse, r.district]);
            all.extend_from_slice(values![r.paid_at, r.amount, &r.data]);
            "history"
        }
        Record::Order((w, d, order), r) => {
            let carrier = r.carrier.map(i64::from);
            all.extend_from_slice(values![w, d, order, r.customer, r.entered_at]);
            all.extend_from_slice(values![carrier, r.line_count, r.is_all_local]);
            "orders"
        }
        Record::NewOrder((w, d, order)) => {
            all.extend_from_slice(values![w, d, order]);
            "new_order"
        }
        Record::OrderLine((w, d, order, position), r) => {
            all.extend_from_slice(values![w, d, order, position, r.item, r.supplier]);
            all.extend_from_slice(values![r.delivered_at, r.quantity, r.amount]);
            all.push(Value::from(&r.district_info));
            "order_line"
        }
    };
    (table, all)
}

fn address(a: &Address) -> [Value<'_>; 5] {
    [&a.street_1, &a.street_2, &a.city, &a.state, &a.zip].map(Value::from)
}

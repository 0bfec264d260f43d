//! The tables of TPC-C as collections (clause 1.3), and the tags of the lookups.
//!
//! Money is in cents, rates are in hundredths of a percent, and times are milliseconds since 1970. A part of an id is also a field only
//! where an index needs it.

use std::time::{SystemTime, UNIX_EPOCH};

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

pub const WAREHOUSES: u32 = 2;
pub const ITEMS: u32 = 100_000;
/// The districts of a warehouse.
pub const DISTRICTS: u32 = 10;
/// The customers of a district, and its initial orders and payments.
pub const CUSTOMERS: u32 = 3_000;
/// The initial orders of a district that are delivered.
pub const DELIVERED: u32 = 2_100;
/// The initial payment of each customer.
pub const FIRST_PAYMENT: i64 = 1_000;

/// A warehouse, and a district in it.
pub type DistrictId = (u32, u32);
/// A warehouse, a district, and a customer in it.
pub type CustomerId = (u32, u32, u32);
/// A warehouse, a district, and an order in it.
pub type OrderId = (u32, u32, u32);
/// The id of an order, and a line in it.
pub type LineId = (u32, u32, u32, u32);
/// A warehouse and an item.
pub type StockId = (u32, u32);

#[derive(Debug, Schema)]
#[schema(name = "tpcc", collections = [
    Warehouse, District, Customer, History, Order, NewOrder, OrderLine, Item, Stock, Tag
])]
pub struct Tpcc;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Address {
    pub street_1: String,
    pub street_2: String,
    pub city: String,
    pub state: String,
    pub zip: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "warehouses", primary_key = u32)]
pub struct Warehouse {
    pub name: String,
    pub address: Address,
    pub tax: i64,
    pub ytd: i64,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "districts", primary_key = DistrictId)]
pub struct District {
    pub name: String,
    pub address: Address,
    pub tax: i64,
    pub ytd: i64,
    pub next_order: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "customers", primary_key = CustomerId)]
#[index(warehouse, district, last_name, first_name)]
pub struct Customer {
    pub warehouse: u32,
    pub district: u32,
    pub first_name: String,
    pub middle_name: String,
    pub last_name: String,
    pub address: Address,
    pub phone: String,
    pub since: i64,
    pub credit: String,
    pub credit_limit: i64,
    pub discount: i64,
    pub balance: i64,
    pub ytd_payment: i64,
    pub payment_count: u32,
    pub delivery_count: u32,
    pub data: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "history")]
pub struct History {
    pub customer: CustomerId,
    pub warehouse: u32,
    pub district: u32,
    pub paid_at: i64,
    pub amount: i64,
    pub data: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "orders", primary_key = OrderId)]
#[index(warehouse, district, customer)]
pub struct Order {
    pub warehouse: u32,
    pub district: u32,
    pub customer: u32,
    pub entered_at: i64,
    pub carrier: Option<u32>,
    pub line_count: u32,
    pub is_all_local: bool,
}

/// An order that is not delivered yet. All its columns are in the id.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "new-orders", primary_key = OrderId)]
pub struct NewOrder {}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "order-lines", primary_key = LineId)]
pub struct OrderLine {
    pub item: u32,
    pub supplier: u32,
    pub delivered_at: Option<i64>,
    pub quantity: u32,
    pub amount: i64,
    pub district_info: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", primary_key = u32)]
pub struct Item {
    pub image: u32,
    pub name: String,
    pub price: i64,
    pub data: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "stock", primary_key = StockId)]
pub struct Stock {
    pub quantity: u32,
    /// One text for each district.
    pub district_info: Vec<String>,
    pub ytd: u32,
    pub order_count: u32,
    pub remote_count: u32,
    pub data: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "tags")]
#[index(name, unique)]
pub struct Tag {
    pub name: String,
}

pub fn now() -> i64 {
    let time = SystemTime::now().duration_since(UNIX_EPOCH);
    i64::try_from(time.unwrap_or_default().as_millis()).unwrap_or_default()
}

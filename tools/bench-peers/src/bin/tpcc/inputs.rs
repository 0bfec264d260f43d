//! The inputs of the five transactions (clauses 2.4 to 2.8), their mix, and the arithmetic that all engines share.
//!
//! Each transaction draws its warehouse and district, so that one thread uses all the data too.

use crate::random::{Random, last_name};
use crate::schema::{CUSTOMERS, CustomerId, DISTRICTS, DistrictId, ITEMS, WAREHOUSES};

/// The constants of `NURand`. The first differs from that of the load by 66 (clause 2.1.6.1).
const LAST_NAME_CONSTANT: u32 = 223;
const CUSTOMER_CONSTANT: u32 = 259;
const ITEM_CONSTANT: u32 = 7_911;

#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    NewOrder,
    Payment,
    OrderStatus,
    Delivery,
    StockLevel,
}

impl Kind {
    pub const ALL: [Self; 5] = [
        Self::NewOrder,
        Self::Payment,
        Self::OrderStatus,
        Self::Delivery,
        Self::StockLevel,
    ];

    /// Draws from the standard mix.
    pub fn draw(random: &mut Random) -> Self {
        match random.between(1, 100) {
            1..=45 => Self::NewOrder,
            46..=88 => Self::Payment,
            89..=92 => Self::OrderStatus,
            93..=96 => Self::Delivery,
            _ => Self::StockLevel,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::NewOrder => "new-order",
            Self::Payment => "payment",
            Self::OrderStatus => "order-status",
            Self::Delivery => "delivery",
            Self::StockLevel => "stock-level",
        }
    }
}

pub enum Input {
    NewOrder(Purchase),
    Payment(Payment),
    OrderStatus(CustomerChoice),
    Delivery {
        warehouse: u32,
        carrier: u32,
    },
    StockLevel {
        district: DistrictId,
        threshold: u32,
    },
}

pub struct Purchase {
    pub customer: CustomerId,
    pub lines: Vec<Line>,
}

pub struct Line {
    pub item: u32,
    /// The warehouse that supplies the item.
    pub supplier: u32,
    pub quantity: u32,
}

pub struct Payment {
    pub district: DistrictId,
    pub customer: CustomerChoice,
    pub amount: i64,
}

pub enum CustomerChoice {
    Id(CustomerId),
    /// The middle one, by first name, of the district's customers with this last name.
    LastName(DistrictId, String),
}

impl Input {
    pub fn draw(kind: Kind, random: &mut Random) -> Self {
        let warehouse = random.between(1, WAREHOUSES);
        let district = (warehouse, random.between(1, DISTRICTS));
        match kind {
            Kind::NewOrder => Self::NewOrder(Purchase::draw(district, random)),
            Kind::Payment => {
                let home = if random.percent(15) {
                    (remote(warehouse, random), random.between(1, DISTRICTS))
                } else {
                    district
                };
                Self::Payment(Payment {
                    district,
                    customer: CustomerChoice::draw(home, random),
                    amount: random.between(100, 500_000).into(),
                })
            }
            Kind::OrderStatus => Self::OrderStatus(CustomerChoice::draw(district, random)),
            Kind::Delivery => Self::Delivery {
                warehouse,
                carrier: random.between(1, 10),
            },
            Kind::StockLevel => Self::StockLevel {
                district,
                threshold: random.between(10, 20),
            },
        }
    }

    pub fn must_roll_back(&self) -> bool {
        matches!(self, Self::NewOrder(order) if order.lines.iter().any(|line| line.item > ITEMS))
    }
}

impl Purchase {
    fn draw(district: DistrictId, random: &mut Random) -> Self {
        let warehouse = district.0;
        let mut lines = (0..random.between(5, 15))
            .map(|_| Line {
                item: random.non_uniform(8_191, ITEM_CONSTANT, 1, ITEMS),
                supplier: if random.percent(1) {
                    remote(warehouse, random)
                } else {
                    warehouse
                },
                quantity: random.between(1, 10),
            })
            .collect::<Vec<_>>();
        // One order of the locks spares PostgreSQL deadlocks, each of which takes a second.
        lines.sort_by_key(|line| (line.item, line.supplier));
        if random.percent(1)
            && let Some(last) = lines.last_mut()
        {
            last.item = ITEMS + 1;
        }
        let customer = customer_id(district, random);
        Self { customer, lines }
    }

    pub fn line_count(&self) -> u32 {
        u32::try_from(self.lines.len()).unwrap_or_default()
    }

    pub fn is_all_local(&self) -> bool {
        self.lines
            .iter()
            .all(|line| line.supplier == self.customer.0)
    }
}

impl Line {
    /// Returns the quantity in stock after this line.
    pub const fn remaining(&self, in_stock: u32) -> u32 {
        if in_stock >= self.quantity + 10 {
            in_stock - self.quantity
        } else {
            in_stock + 91 - self.quantity
        }
    }
}

impl Payment {
    /// Returns the data of a customer with bad credit after this payment.
    pub fn noted(&self, (warehouse, district, customer): CustomerId, data: &str) -> String {
        let ((w, d), amount) = (self.district, self.amount);
        let mut noted = format!("{customer} {district} {warehouse} {d} {w} {amount}|{data}");
        noted.truncate(500);
        noted
    }
}

impl CustomerChoice {
    fn draw(district: DistrictId, random: &mut Random) -> Self {
        if random.percent(60) {
            let name = random.non_uniform(255, LAST_NAME_CONSTANT, 0, 999);
            Self::LastName(district, last_name(name))
        } else {
            Self::Id(customer_id(district, random))
        }
    }
}

/// Returns the element at half of the length, rounded up and counted from 1.
pub fn middle<T>(namesakes: Vec<T>) -> Option<T> {
    let index = namesakes.len().saturating_sub(1) / 2;
    namesakes.into_iter().nth(index)
}

/// Returns the total of an order from the sum of its lines.
pub const fn total(sum: i64, discount: i64, taxes: i64) -> i64 {
    sum * (10_000 - discount) * (10_000 + taxes) / 100_000_000
}

/// Returns whether the data of an item or of its stock marks a brand.
pub fn is_original(data: &str) -> bool {
    data.contains("ORIGINAL")
}

fn customer_id((warehouse, district): DistrictId, random: &mut Random) -> CustomerId {
    let number = random.non_uniform(1_023, CUSTOMER_CONSTANT, 1, CUSTOMERS);
    (warehouse, district, number)
}

/// Returns another warehouse.
fn remote(warehouse: u32, random: &mut Random) -> u32 {
    (warehouse - 1 + random.between(1, WAREHOUSES - 1)) % WAREHOUSES + 1
}

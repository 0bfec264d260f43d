//! Typed paths to the fields of documents, from which the compiler checks conditions, orders and updates.
//!
//! `#[derive(Collection)]` gives a type its paths, and `#[derive(Fields)]` a nested type. The guide `docs/guide/filters.md` in the
//! repository lists all conditions.
//!
//! ```
//! use bonsaidb_core::field::{Fields, root};
//! use bonsaidb_core::schema::Collection;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize, Collection)]
//! #[collection(name = "shops")]
//! struct Shop {
//!     stars: Option<u8>,
//!     address: Address,
//! }
//!
//! #[derive(Serialize, Deserialize, Fields)]
//! struct Address {
//!     #[serde(rename = "town")]
//!     city: String,
//! }
//!
//! let shop = root::<Shop>();
//! let good = shop.stars.ge(4) & shop.address.city.eq("Bern");
//! assert_eq!(good.to_string(), r#"stars >= 4 && address.town == "Bern""#);
//! ```

mod arithmetic;
mod columns;
mod computed;
mod condition;
mod hints;
mod kinds;
mod operand;
mod paths;
mod prefix;
mod references;
mod time;
mod update;

pub use bonsaidb_macros::Fields;

pub use self::arithmetic::{Number, Promote, Term};
pub use self::columns::{AsField, Columns, Orders, SortKey};
pub use self::computed::{Branch, constant};
pub use self::condition::{Condition, Element, IntoCondition};
pub use self::kinds::{Contains, Elements, Indexed, List, Map, Numeric, Text};
pub use self::operand::{Constant, Operand};
pub use self::paths::{Field, Fields, Root, Static, Variant, root};
pub use self::prefix::Prefix;
pub use self::time::{Time, Zoned};
pub use self::update::FieldUpdate;
pub use crate::expr::syntax::{Path, Segment};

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
//!
//! # Paths
//!
//! Testing the existence of a value that cannot be absent is an error: write `b.due.is_some()`. A path that begins with `@`
//! needs a test: write `@["is-done"] == true`.
//!
//! # Equality
//!
//! The decimals 10 and 10.0 are equal but have different serde values, as does one instant at two offsets. They compare by their
//! values at any depth, if the feature of their crate is on. Without it, and behind serde's `transparent`, `with`, `tag`,
//! `untagged` or `flatten`, such a value is not recognized. Then `eq`, `ne`, `is_in`, `contains`, `remove` and `group_by` fail
//! with `Unsupported` for text that spells a number or a time, unless the field is plain text. Derive `Key` for the type, or
//! `Fields` to reach the value inside. A comparison with a variant that holds no such value works.
//!
//! They also fail for a list of several elements below a type without `Fields`: it may be a `HashSet`, whose serde value has a
//! random order. A field that is a list or set compares correctly.
//!
//! # Fields with `serde(with)`
//!
//! By HTTP and on the command line, such a field has the form that its document shows: in filters, in the operators of a patch,
//! and in results. With chrono's `ts_milliseconds`, write `at > 1700000000123`, and `max(at)` is a number too. A time also takes
//! RFC 3339. A number that the field's function would round is an error in a filter.
//!
//! The order and the indexes are those of the Rust type, so a number in quotes still sorts as a number. A test of a part that
//! only the stored form has, such as `hash.starts_with("ab")` on hexadecimal text, uses no index.
//!
//! In Rust, constants have the form of the field's type, also in text that is parsed for `matching`. By HTTP, that form remains
//! for ids and the keys of views, and for a field whose type has a generic parameter or whose function differs between variants.
//!
//! # Dynamic values
//!
//! A text filter can name fields of a type without `Fields`, and of a `serde_json::Value`. These are *dynamic*: they are looked
//! up in the serialized form. So are fields of a generic type, all fields of a collection that is not derived, and all in a tool
//! without your program's types. Numbers compare with numbers, text with text, and a `SystemTime` with the text of a time.
//! Values of different kinds are unequal and have no order.
//!
//! Where the Rust type is known, a misspelt field is still an error, and a value has the equality and the order of its type.
//! Serde hides the fields of an `untagged` enum, and most flattened fields. A path to one of these fails with `Unsupported`:
//! derive `Fields` for the types on it. The fields of an enum with `tag` are found, but their types are not. So they do not
//! sort, and `<` takes only a number or a `SystemTime`. Any name is valid in a `serde_json::Value`, whose text is only text.
//!
//! # Checks in tools without the Rust type
//!
//! HTTP and the command line check a query against the documents. They refuse a field that none has, a constant of another kind
//! than all its values, and groups such as `10` and `10.0`. A deletion cannot select documents for lacking a field or a text
//! that none has, as `status != "Dnoe"` would.
//!
//! They infer a field's type from its first 100 values. A warning goes to standard error, or into the header `bonsaidb-warning`:
//!
//! | the field | result |
//! |---|---|
//! | holds times, decimals, UUIDs, addresses or durations, and a constant is invalid or spelt differently, as `"2024-13-01"` or a UUID in upper case is | an error |
//! | may be an `f32`, and a value equals the constant only after rounding | an error with the constant to write: `0.10000000149011612` for `0.1` |
//! | is ordered, and holds addresses or durations | an error |
//! | is absent from some documents, and the filter has no `is_missing()` for it | a warning with their number. A deletion that selects one fails |
//! | is an enum, and no document has the variant | a warning |
//! | is ordered, and may be the `tag` of an enum, or text of digits | a warning |
//!
//! Counting the absent values takes one more scan for each field. A `String` that holds only times still compares as a time.
//!
//! # Limits
//!
//! A filter has up to 72 levels, and 200,000 conditions, path segments and listed constants. A chain of `&`, or of `|`, is one
//! level. As text, it has up to 16 KiB, 32 levels of brackets, and about 30 levels of fields. A constant that is a struct or
//! list has up to 1 MiB, and dynamic fields take up to 50,000 constants. A name or key in a path has up to 4 KiB. A filter or a
//! value has up to 250 computed parts and steps through references. An update has up to 1,000 changes, and 2 MiB of constants
//! other than text and numbers. The work for one document is limited to about 260,000 tests, and 64 passes over it.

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

//! Tests that serialized documents (in the Pot format) are self-describing: they decode without their Rust types.
//!
//! Pot's default mode writes a unit variant like one with fields. An untyped reader once took the next field name or
//! element for its payload.

use bonsaidb_core::Error;
use bonsaidb_core::keyvalue::{Command, KeyOperation, KeyValue, Output, Value};
use bonsaidb_core::schema::{Collection, SerializedCollection, SerializedView, View};
use bonsaidb_core::transmog_pot::pot;
use serde::{Deserialize, Serialize};
use serde_json::json;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Shade {
    Unit,
    New(u32),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "shades")]
struct Shades {
    e: Shade,
    f: Shade,
}

#[derive(Clone, Debug, View)]
#[view(collection = Shades, key = u32, value = Shades)]
struct ByNumber;

fn shades() -> Shades {
    let (e, f) = (Shade::Unit, Shade::New(1));
    Shades { e, f }
}

fn without_type(bytes: &[u8]) -> serde_json::Value {
    pot::from_slice(bytes).unwrap()
}

#[test]
fn documents_are_read_without_their_type() {
    let bytes = <Shades as SerializedCollection>::serialize(&shades()).unwrap();
    assert_eq!(without_type(&bytes), json!({"e": "Unit", "f": {"New": 1}}));
    let read = <Shades as SerializedCollection>::deserialize(&bytes).unwrap();
    assert_eq!(read, shades());
}

#[test]
fn values_of_views_are_read_without_their_type() {
    let bytes = ByNumber::serialize(&shades()).unwrap();
    assert_eq!(without_type(&bytes), json!({"e": "Unit", "f": {"New": 1}}));
    assert_eq!(ByNumber::deserialize(&bytes).unwrap(), shades());
}

/// Responds to an operation with the value that it sets.
struct Echo;

impl KeyValue for Echo {
    fn execute_key_operation(&self, operation: KeyOperation) -> Result<Output, Error> {
        match operation.command {
            Command::Set(set) => Ok(Output::Value(Some(set.value))),
            other => Err(Error::other("echo", format!("{other:?}"))),
        }
    }
}

#[test]
fn kv_values_are_read_without_their_type() {
    let value = Echo.set_key("shades", &shades()).returning_previous();
    let Some(Value::Bytes(bytes)) = value.unwrap() else {
        panic!("the value is not serialized");
    };
    assert_eq!(without_type(&bytes), json!({"e": "Unit", "f": {"New": 1}}));
}

#[test]
fn documents_of_the_former_mode_are_read() {
    let former = pot::to_vec(&shades()).unwrap();
    let read = <Shades as SerializedCollection>::deserialize(&former).unwrap();
    assert_eq!(read, shades());
    assert_eq!(ByNumber::deserialize(&former).unwrap(), shades());
}

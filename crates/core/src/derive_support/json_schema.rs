//! JSON Schemas: those of this crate's field types, and the probes by which derives find those of a program's types.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::Probe;
use crate::auth::login::{SensitiveBytes, SensitiveString};
use crate::catalog::Describe;
use crate::typed::keyvalue::Timestamp;
use crate::typed::schema::{Collection, Ref, SerializedCollection};
use crate::value::key::time::limited::{
    LimitedResolutionDuration, LimitedResolutionTimestamp, TimeEpoch, TimeResolution,
};
use crate::value::key::{VarInt, VariableInteger};

/// The method of a `&Probe<T>` where `T` has a schema.
pub trait OfType {
    fn schema(&self) -> Option<Describe>;
}

impl<T: JsonSchema> OfType for Probe<T> {
    fn schema(&self) -> Option<Describe> {
        Some(SchemaGenerator::subschema_for::<T>)
    }
}

/// The method of a `&Probe<C>` where the contents of `C` have a schema.
pub trait OfContents {
    fn schema(&self) -> Option<Describe>;
}

impl<C: SerializedCollection<Contents: JsonSchema>> OfContents for Probe<C> {
    fn schema(&self) -> Option<Describe> {
        Some(SchemaGenerator::subschema_for::<C::Contents>)
    }
}

/// The method of any other `&Probe`.
pub trait Unknown {
    fn schema(&self) -> Option<Describe> {
        None
    }
}

impl<T> Unknown for &Probe<T> {}

/// Implements `JsonSchema` as that of another type, with more keywords.
macro_rules! schemas {
    ($([$($generics:tt)*] $type:ty as $inner:ty $(, $keyword:literal: $value:expr)*;)*) => {$(
        impl<$($generics)*> JsonSchema for $type {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                <$inner>::schema_name()
            }

            fn schema_id() -> Cow<'static, str> {
                std::any::type_name::<Self>().into()
            }

            fn json_schema(generator: &mut SchemaGenerator) -> Schema {
                with(generator.subschema_for::<$inner>(), vec![$(($keyword, $value.into())),*])
            }
        }
    )*};
}

fn with(mut schema: Schema, keywords: Vec<(&str, serde_json::Value)>) -> Schema {
    for (keyword, value) in keywords {
        schema.insert(keyword.to_owned(), value);
    }
    schema
}

schemas! {
    [C: Collection<PrimaryKey: JsonSchema>] Ref<C> as C::PrimaryKey,
        "x-collection": C::collection_name().to_string();
    [R: TimeResolution<Representation: JsonSchema>]
        LimitedResolutionDuration<R> as R::Representation, "x-time": units::<Self>();
    [R: TimeResolution<Representation: JsonSchema>, E: TimeEpoch]
        LimitedResolutionTimestamp<R, E> as R::Representation, "x-time": units::<Self>();
    [T: VariableInteger + JsonSchema] VarInt<T> as T;
    [] SensitiveString as String, "format": "password";
    [] SensitiveBytes as Vec<u8>;
}

/// Describes a number of units: the length of one, and for a timestamp the Unix time of 0.
fn units<T: crate::value::key::KeyEncoding>() -> serde_json::Value {
    match T::layout() {
        crate::value::key::KeyLayout::Units { nanos, epoch } => {
            serde_json::json!({
                "unit_nanos": nanos,
                "epoch_seconds": epoch.map(|nanos| nanos / 1_000_000_000)
            })
        }
        _ => serde_json::Value::Null,
    }
}

impl JsonSchema for Timestamp {
    fn schema_name() -> Cow<'static, str> {
        "Timestamp".into()
    }

    fn schema_id() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "The time since the Unix epoch.",
            "type": "object",
            "properties": {
                "seconds": generator.subschema_for::<u64>(),
                "nanos": generator.subschema_for::<u32>()
            },
            "required": ["seconds", "nanos"],
        })
    }
}

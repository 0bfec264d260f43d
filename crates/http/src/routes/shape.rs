//! A compact notation for request and response bodies, such as `{"name": "ada", "password?": "secret"}`, from which the
//! JSON Schemas and examples of the `OpenAPI` description are generated.
//!
//! A field whose name ends in `?` is optional. `{"|": [..]}` is a union, in which strings are literals. `{"..": ..}` is
//! any value, with an example.

use serde_json::{Map, Value, json};

/// Parses a shape of the routing table. An empty string means none.
pub fn parse(shape: &str) -> Option<Value> {
    (!shape.is_empty()).then(|| serde_json::from_str(shape).expect("a test reads them all"))
}

/// The kind of a shape.
enum ShapeKind<'a> {
    Anything(&'a Value),
    OneOf(&'a [Value]),
    Fields(&'a Map<String, Value>),
    List(&'a [Value]),
    Single(&'a Value),
}

impl<'a> From<&'a Value> for ShapeKind<'a> {
    fn from(shape: &'a Value) -> Self {
        match shape {
            Value::Object(fields) => {
                let forms = fields.get("|").and_then(Value::as_array);
                match (fields.get(".."), forms) {
                    (Some(example), _) => Self::Anything(example),
                    (None, Some(forms)) => Self::OneOf(forms),
                    (None, None) => Self::Fields(fields),
                }
            }
            Value::Array(items) => Self::List(items),
            single => Self::Single(single),
        }
    }
}

/// Returns an example, with all optional fields and the first variant of each union.
pub fn example(shape: &Value) -> Value {
    match ShapeKind::from(shape) {
        ShapeKind::Anything(value) | ShapeKind::Single(value) => value.clone(),
        ShapeKind::OneOf(forms) => forms.first().map_or(Value::Null, example),
        ShapeKind::List(items) => items.iter().map(example).collect(),
        ShapeKind::Fields(fields) => {
            let fields = fields.iter();
            let fields = fields.map(|(name, shape)| (plain(name).to_owned(), example(shape)));
            Value::Object(fields.collect())
        }
    }
}

/// Returns the JSON Schema. `closed` forbids additional properties.
pub fn schema(shape: &Value, closed: bool) -> Value {
    match ShapeKind::from(shape) {
        ShapeKind::Anything(_) => json!({}),
        // Client generators support `enum` better than a union of constants.
        ShapeKind::OneOf(words) if words.iter().all(Value::is_string) => {
            json!({ "type": "string", "enum": words })
        }
        ShapeKind::OneOf(forms) => {
            let forms = forms.iter().map(|form| match form {
                Value::String(text) => json!({ "type": "string", "enum": [text] }),
                form => schema(form, closed),
            });
            json!({ "anyOf": forms.collect::<Vec<_>>() })
        }
        ShapeKind::List(items) => {
            let items = items.first().map_or(json!({}), |item| schema(item, closed));
            json!({ "type": "array", "items": items })
        }
        ShapeKind::Fields(fields) => {
            let properties = fields.iter();
            let properties =
                properties.map(|(name, shape)| (plain(name).to_owned(), schema(shape, closed)));
            let needed = fields.keys().filter(|name| !name.ends_with('?'));
            let mut schema = json!({
                "type": "object",
                "properties": properties.collect::<Map<_, _>>(),
                "required": needed.collect::<Vec<_>>(),
            });
            if closed {
                schema["additionalProperties"] = json!(false);
            }
            schema
        }
        ShapeKind::Single(value) => json!({ "type": kind(value) }),
    }
}

/// The name of a field as it is in JSON.
fn plain(name: &str) -> &str {
    name.strip_suffix('?').unwrap_or(name)
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        _ => "string",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shape_is_an_example_and_a_schema() {
        let shape = json!([{
            "name": "a",
            "size?": 1.5,
            "actions": { "|": ["all", ["B"], null] },
            "doc": { "..": { "b": 1 } },
        }]);
        let expected = json!([{ "name": "a", "size": 1.5, "actions": "all", "doc": { "b": 1 } }]);
        assert_eq!(example(&shape), expected);
        let actions = json!({ "anyOf": [
            {"type": "string", "enum": ["all"]},
            { "type": "array", "items": { "type": "string" } },
            { "type": "null" },
        ] });
        let expected = json!({ "type": "array", "items": {
            "type": "object",
            "properties": {
                "name": { "type": "string" },
                "size": { "type": "number" },
                "actions": actions,
                "doc": {},
            },
            "required": ["actions", "doc", "name"],
            "additionalProperties": false,
        } });
        assert_eq!(sorted(schema(&shape, true)), expected);
    }

    /// The order of fields depends on features of `serde_json`.
    fn sorted(mut schema: Value) -> Value {
        let required = schema["items"]["required"].as_array_mut().unwrap();
        required.sort_by_key(ToString::to_string);
        schema
    }
}

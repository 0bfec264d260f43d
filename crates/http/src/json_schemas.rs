//! The JSON Schemas of a program's types, alone or as the components of an `OpenAPI` description. They only describe: a
//! write is checked by the Rust type, since a derived schema can refuse what serde accepts.

use std::collections::BTreeMap;

use bonsaidb_core::connection::{HasSchema, HasSession};
use bonsaidb_core::internal::catalog::Describe;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, collection_resource_name};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::schemars::generate::SchemaSettings;
use bonsaidb_core::schemars::transform::RecursiveTransform;
use bonsaidb_core::schemars::{Schema, SchemaGenerator};
use bonsaidb_local::{AsyncDatabase, DatabaseNonBlocking};
use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};

/// Returns the self-contained schema of what a collection accepts, if it has one and the session may use it.
pub fn of_collection(database: &AsyncDatabase, collection: &CollectionName) -> Option<Value> {
    let describe = database
        .schematic()
        .collection(collection)
        .ok()?
        .json_schema?;
    if let Some(session) = database.session() {
        let resource = collection_resource_name(database.name(), collection);
        session
            .check_any_within(&resource, BonsaiAction::of_databases())
            .ok()?;
    }
    let mut generator = SchemaSettings::draft2020_12().into_generator();
    let mut schema = describe(&mut generator).to_value();
    let mut definitions = Value::from(generator.take_definitions(true));
    if let Some((_, name)) = target(&schema) {
        let mut is_recursive = false;
        visit_references(&mut definitions, &mut |inner| {
            is_recursive |= inner["$ref"] == schema["$ref"];
        });
        let definitions = definitions.as_object_mut()?;
        schema = if is_recursive {
            definitions.get(&name)?.clone()
        } else {
            definitions.remove(&name)?
        };
    }
    schema
        .as_object_mut()?
        .insert("$defs".to_owned(), definitions);
    Some(schema)
}

/// The named schemas of a description. A type has a *form* for each use, whose name is a suffix of the type's name.
///
/// Until [`finish`](Self::finish), references are `#/FORM/TYPE`.
pub struct Components {
    output: SchemaGenerator,
    input: SchemaGenerator,
    /// The merge patches of nested types.
    partial: Map<String, Value>,
    /// Those of documents, which may have operators.
    patch: Map<String, Value>,
}

impl Components {
    pub fn new() -> Self {
        let settings = |path: &'static str| {
            SchemaSettings::draft2020_12().with(|settings| settings.definitions_path = path.into())
        };
        // Generators of clients make a field with a default required, or send the default.
        let without_defaults =
            RecursiveTransform(|schema: &mut Schema| drop(schema.remove("default")));
        Self {
            output: settings("/Output")
                .for_serialize()
                .with_transform(without_defaults.clone())
                .into_generator(),
            input: settings("/Input")
                .with_transform(without_defaults)
                .into_generator(),
            partial: Map::new(),
            patch: Map::new(),
        }
    }

    /// Returns the schema of what a type writes.
    pub fn output(&mut self, describe: Describe) -> Value {
        describe(&mut self.output).to_value()
    }

    /// Returns the schema of what a type reads.
    pub fn input(&mut self, describe: Describe) -> Value {
        describe(&mut self.input).to_value()
    }

    /// Returns the schema of a document's patches.
    pub fn patch(&mut self, describe: Describe) -> Value {
        let whole = self.input(describe);
        let Some((name, definition)) = self.definition(&whole) else {
            return self.partial(whole);
        };
        let mut patch = self.partial(definition);
        if let Some(Value::Object(fields)) = patch.get_mut("properties") {
            let operands = json!({
                "type": "object",
                "additionalProperties": true,
                "description": "The paths of fields, with their operands"
            });
            fields.extend(
                ["$set", "$compute", "$increment", "$push", "$remove"]
                    .map(|operator| (operator.to_owned(), operands.clone())),
            );
        }
        self.patch.insert(name, patch);
        in_form(whole, "#/Patch/")
    }

    /// Adds the schemas to a description under distinct names, and points its references at them.
    pub fn finish(mut self, description: &mut Value) {
        let (schemas, mut names) = (&mut description["components"]["schemas"], BTreeMap::new());
        for (form, definitions) in [
            ("Output", self.output.take_definitions(true)),
            ("Input", self.input.take_definitions(true)),
            ("Patch", self.patch),
            ("Partial", self.partial),
        ] {
            for (type_name, schema) in definitions {
                let mut name =
                    type_name.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
                // Plain enums, for instance, have one form.
                if form != "Output" && schemas.get(&name) != Some(&schema) {
                    name += form;
                }
                while schemas.get(&name).is_some_and(|other| *other != schema) {
                    name.push('2');
                }
                schemas[&name] = schema;
                names.insert((form.to_owned(), type_name), name);
            }
        }
        visit_references(description, &mut |schema| {
            if let Some(name) = target(schema).and_then(|target| names.get(&target)) {
                schema["$ref"] = format!("#/components/schemas/{name}").into();
            }
        });
    }

    fn definition(&self, reference: &Value) -> Option<(String, Value)> {
        let (_, name) = target(reference)?;
        let definition = self.input.definitions().get(&name)?.clone();
        Some((name, definition))
    }

    /// Converts a schema to that of its merge patches (RFC 7396): objects may lack fields, `null` removes one, and a list
    /// is replaced as a whole.
    fn partial(&mut self, mut schema: Value) -> Value {
        let Some(keywords) = schema.as_object_mut() else {
            return schema;
        };
        keywords.remove("default");
        keywords.remove("unevaluatedProperties");
        let required = keywords.remove("required").unwrap_or_default();
        if let Some(Value::Object(fields)) = keywords.get_mut("properties") {
            for (name, field) in fields {
                *field = self.partial(field.take());
                if !required
                    .as_array()
                    .is_some_and(|names| names.iter().any(|other| other == name))
                {
                    *field = or_null(&field.take());
                }
            }
        }
        // A patch that changes a variant also names the old one.
        if let Some(values) = keywords
            .remove("additionalProperties")
            .filter(|values| values != false)
        {
            keywords.insert(
                "additionalProperties".to_owned(),
                or_null(&self.partial(values)),
            );
        }
        if let Some(Value::Object(patterns)) = keywords.get_mut("patternProperties") {
            patterns
                .values_mut()
                .for_each(|values| *values = or_null(&self.partial(values.take())));
        }
        for (keyword, relaxed) in [("allOf", "allOf"), ("anyOf", "anyOf"), ("oneOf", "anyOf")] {
            if let Some(Value::Array(parts)) = keywords.remove(keyword) {
                keywords.insert(
                    relaxed.to_owned(),
                    parts.into_iter().map(|part| self.partial(part)).collect(),
                );
            }
        }
        let Some((name, definition)) = self.definition(&schema) else {
            return schema;
        };
        if !self.partial.contains_key(&name) {
            // The placeholder ends the recursion of a type that contains itself.
            self.partial.insert(name.clone(), Value::Null);
            let partial = self.partial(definition);
            self.partial.insert(name, partial);
        }
        in_form(schema, "#/Partial/")
    }
}

fn or_null(schema: &Value) -> Value {
    json!({ "anyOf": [schema, { "type": "null" }] })
}

/// Points a reference to an input at another form.
fn in_form(mut schema: Value, prefix: &str) -> Value {
    if let Some(Value::String(reference)) = schema.get_mut("$ref") {
        *reference = reference.replacen("#/Input/", prefix, 1);
    }
    schema
}

/// Returns the form and the type that a schema refers to.
fn target(schema: &Value) -> Option<(String, String)> {
    let (form, name) = schema["$ref"]
        .as_str()?
        .strip_prefix("#/")?
        .split_once('/')?;
    let name = percent_decode_str(name).decode_utf8_lossy();
    Some((form.to_owned(), name.replace("~1", "/").replace("~0", "~")))
}

/// Visits each object that has a `$ref`.
fn visit_references(value: &mut Value, visit: &mut dyn FnMut(&mut Value)) {
    if value.get("$ref").is_some_and(Value::is_string) {
        visit(value);
    }
    match value {
        Value::Object(fields) => fields
            .values_mut()
            .for_each(|field| visit_references(field, visit)),
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| visit_references(item, visit)),
        _ => {}
    }
}

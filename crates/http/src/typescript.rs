//! The TypeScript declarations of a program's documents, from their [`Type`].

use std::collections::BTreeMap;

use bonsaidb_core::Result;
use bonsaidb_core::internal::expr::syntax::Segment;
use bonsaidb_core::internal::value::types::{
    Absent, Enum, Field, Kind, Known, Primitive, Struct, Tagging, Type, Variant,
};
use bonsaidb_core::key::{KeyKind, KeyLayout};
use bonsaidb_core::schema::{CollectionName, Schematic};
use serde_json::Value;

use crate::handlers::example;
use crate::lookup::{Collection, short_name};

/// Returns the entry of a database in the interface `Databases` of the client.
pub fn declare(
    database: &str,
    schematic: &Schematic,
    collections: &[&CollectionName],
) -> Result<String> {
    let mut lines = vec![format!(
        "\nexport interface Databases {{\n  {}: {{",
        quote(database)
    )];
    let mut aliases = Vec::new();
    for name in collections
        .iter()
        .filter(|name| !schematic.holds_attachments(name))
    {
        let (definition, evaluator) = (schematic.collection(name)?, schematic.evaluator(name)?);
        let (mut ids, mut references) = (BTreeMap::new(), Vec::new());
        for key in schematic
            .foreign_keys()
            .iter()
            .filter(|key| key.index.collection == **name)
        {
            if let Some([Segment::Name(field)]) = evaluator.path_of(&[key.field]).as_deref() {
                references.push(format!(
                    "{}: {}",
                    quote(field),
                    quote(&short_name(&key.target))
                ));
                ids.insert(field.clone(), id(&key.id_layout));
            }
        }
        let least = with_defaults(
            &Collection::of(schematic, name),
            &definition.document_type().contents,
        )
        .unwrap_or_default();
        let [doc, input] = [false, true].map(|is_input| {
            Printer {
                written: if is_input { &Value::Null } else { &least },
                ids: &ids,
                above: Vec::new(),
                aliases: &mut aliases,
            }
            .print(&definition.document_type().contents)
        });
        lines.extend([
            format!("    {}: {{", quote(&short_name(name))),
            format!(
                "      id: {};\n      doc: {doc};\n      input: {input};",
                id(&definition.layout)
            ),
            format!(
                "      references: {{ {} }};\n    }};",
                references.join("; ")
            ),
        ]);
    }
    lines.push("  };\n}".to_owned());
    lines.extend(
        aliases
            .iter()
            .enumerate()
            .map(|(number, text)| format!("type Recursive{number} = {text};")),
    );
    Ok(lines.join("\n") + "\n")
}

/// Returns a document that has all its defaults. It lacks the fields with `skip_serializing_if`, which a type does not tell.
fn with_defaults(collection: &Collection, contents: &Type) -> Option<Value> {
    let (required, mut json) = (example::of(contents).ok()?.to_string(), Vec::new());
    collection
        .write(
            &collection.read(required.as_bytes()).ok()?.contents,
            &mut json,
        )
        .ok()?;
    serde_json::from_slice(&json).ok()
}

struct Printer<'a> {
    /// The fields at the top that are there although they have a default.
    written: &'a Value,
    /// The type of the ids in each foreign key.
    ids: &'a BTreeMap<String, &'static str>,
    /// For each enclosing type, the number of its alias if it contains itself.
    above: Vec<Option<usize>>,
    aliases: &'a mut Vec<String>,
}

impl Printer<'_> {
    fn print(&mut self, ty: &Type) -> String {
        self.above.push(None);
        let text = match ty {
            Type::Recursive(levels) => self.ancestor(*levels),
            // It is stored as bytes.
            Type::Known(Known::Uuid | Known::Address, _) => "string".to_owned(),
            Type::Known(_, stored) => self.print(stored),
            Type::Option(inner) => format!("{} | null", self.print(inner)),
            Type::List(inner) | Type::Set(inner) => format!("Array<{}>", self.print(inner)),
            Type::Map(both) => format!("{{ [key: string]: {} }}", self.print(&both[1])),
            Type::Tuple(all) => format!(
                "[{}]",
                all.iter()
                    .map(|one| self.print(one))
                    .collect::<Vec<_>>()
                    .join(", ")
            ),
            Type::Struct(one) => self.fields(one),
            Type::Enum(one) if !one.variants.is_empty() => one
                .variants
                .iter()
                .map(|variant| self.variant(one, variant))
                .collect::<Vec<_>>()
                .join(" | "),
            other => match other.kind() {
                Some(Kind::Unit) => "null",
                Some(Kind::Bool) => "boolean",
                Some(Kind::Integer | Kind::Float) => "number",
                Some(Kind::Text) => "string",
                _ => "any",
            }
            .to_owned(),
        };
        let Some(Some(number)) = self.above.pop() else {
            return text;
        };
        self.aliases[number] = text;
        format!("Recursive{number}")
    }

    fn ancestor(&mut self, levels: u16) -> String {
        self.above
            .iter_mut()
            .nth_back(levels.into())
            .map_or("any".to_owned(), |alias| {
                let number = alias.get_or_insert_with(|| {
                    self.aliases.push(String::new());
                    self.aliases.len() - 1
                });
                format!("Recursive{number}")
            })
    }

    fn fields(&mut self, of: &Struct) -> String {
        let field = |Field {
                         name, ty, absent, ..
                     }: &Field| {
            let is_written = self.above.len() == 1 && self.written.get(&**name).is_some();
            let mark = if !is_written && *absent != Absent::Error {
                "?"
            } else {
                ""
            };
            let text = match self.ids.get(&**name).filter(|_| self.above.len() == 1) {
                Some(id) => reference(ty, id),
                None => self.print(ty),
            };
            format!("{}{mark}: {text}", quote(name))
        };
        let others = of.hides_names().then(|| "[key: string]: any".to_owned());
        format!(
            "{{ {} }}",
            of.fields
                .iter()
                .map(field)
                .chain(others)
                .collect::<Vec<_>>()
                .join("; ")
        )
    }

    fn variant(&mut self, of: &Enum, variant: &Variant) -> String {
        let (name, content) = (quote(&variant.name), self.print(&variant.ty));
        match (&of.tagging, variant.ty == Type::Primitive(Primitive::Unit)) {
            (Tagging::Untagged, _) => content,
            (Tagging::External, true) => name,
            (Tagging::External, false) => format!("{{ {name}: {content} }}"),
            (Tagging::Internal(tag) | Tagging::Adjacent(tag, _), true) => {
                format!("{{ {}: {name} }}", quote(tag))
            }
            (Tagging::Internal(tag), false) if matches!(variant.ty, Type::Opaque | Type::Any) => {
                format!("{{ {}: {name}; [key: string]: any }}", quote(tag))
            }
            (Tagging::Internal(tag), false) => {
                format!("{{ {}: {name} }} & ({content})", quote(tag))
            }
            (Tagging::Adjacent(tag, field), false) => {
                format!("{{ {}: {name}; {}: {content} }}", quote(tag), quote(field))
            }
        }
    }
}

fn reference(ty: &Type, id: &str) -> String {
    match ty {
        Type::Option(inner) => format!("{} | null", reference(inner, id)),
        Type::List(inner) | Type::Set(inner) => format!("Array<{}>", reference(inner, id)),
        _ => id.to_owned(),
    }
}

const fn id(layout: &KeyLayout) -> &'static str {
    use KeyKind::{I8, I16, I32, I64, U8, U16, U32, U64};
    match layout {
        KeyLayout::Uuid | KeyLayout::Basic(KeyKind::String) => "string",
        KeyLayout::Basic(I8 | I16 | I32 | I64 | U8 | U16 | U32 | U64) => "number",
        _ => "any",
    }
}

fn quote(text: &str) -> String {
    Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::schema::{Collection, Schema};
    use serde::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize, Collection)]
    #[collection(name = "pages")]
    struct Page {
        title: Option<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        blocks: Vec<Block>,
    }

    #[derive(Serialize, Deserialize)]
    enum Block {
        Rule,
        List(Vec<Block>),
    }

    #[test]
    fn a_field_that_may_be_skipped_is_optional() {
        let text = super::declare(
            "site",
            &Page::schematic().unwrap(),
            &[&Page::collection_name()],
        )
        .unwrap();
        for part in [
            r#"doc: { "title": string | null; "blocks"?: "#,
            r#"input: { "title"?: "#,
            r#""Rule" | { "List": "#,
            "type Recursive0 = ",
        ] {
            assert!(text.contains(part), "{text}");
        }
    }
}

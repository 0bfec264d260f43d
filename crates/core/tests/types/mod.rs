//! Descriptions of types, their comparison, and the search for the fields that a type ignores.

#![allow(dead_code)] // Most types are only described.

mod bounds;
mod changes;
mod descriptions;
mod ignored;
mod rounded;
mod untraced;

use bonsaidb_core::internal::catalog::CollectionDefinition;
use bonsaidb_core::internal::value::types::{Absent, Field, Name, Others, Tagging, Type};
use bonsaidb_core::schema::{Collection, Schematic};

/// Declares types with serde's traits alone.
macro_rules! serde {
    ($($item:item)*) => {$(#[derive(serde::Serialize, serde::Deserialize)] $item)*};
}

/// Declares types with a table.
macro_rules! fields {
    ($($item:item)*) => {$(
        #[derive(serde::Serialize, serde::Deserialize, bonsaidb_core::field::Fields)]
        $item
    )*};
}
use {fields, serde};

fn definition<C: Collection + 'static>() -> CollectionDefinition {
    let schematic = Schematic::from_schema::<C>().unwrap();
    schematic.collection(&C::collection_name()).unwrap().clone()
}

fn described<C: Collection + 'static>() -> Type {
    let definition = definition::<C>();
    definition.document_type().check().unwrap();
    definition.document_type().contents.clone()
}

fn field<'a>(ty: &'a Type, name: &str) -> &'a Field {
    let Type::Struct(one) = ty else {
        panic!("{ty:?} is no struct");
    };
    one.field(name).unwrap()
}

/// Returns a short text. A field has `?` for a constant default, `!` for a computed one, and `~` if that is unknown.
fn text(ty: &Type) -> String {
    let list = |all: Vec<String>| all.join(", ");
    let names =
        |name: &Name, aliases: &[Name]| [std::slice::from_ref(name), aliases].concat().join("|");
    match ty {
        Type::Primitive(primitive) => format!("{primitive:?}"),
        Type::Known(known, _) => format!("{known:?}"),
        Type::Option(inner) => format!("Option<{}>", text(inner)),
        Type::List(inner) => format!("List<{}>", text(inner)),
        Type::Set(inner) => format!("Set<{}>", text(inner)),
        Type::Map(both) => format!("Map<{}>", list(both.iter().map(text).collect())),
        Type::Tuple(all) => format!("({})", list(all.iter().map(text).collect())),
        Type::Struct(one) => {
            let field = |field: &Field| {
                let absent = match field.absent {
                    Absent::Error => "",
                    Absent::Constant(_) => "?",
                    Absent::Computed => "!",
                    Absent::Unknown => "~",
                };
                format!(
                    "{}{absent}: {}",
                    names(&field.name, &field.aliases),
                    text(&field.ty)
                )
            };
            let others = match &one.others {
                Others::Ignored => Vec::new(),
                Others::Flattened(all) => all.iter().map(|ty| format!("..{}", text(ty))).collect(),
                other => vec![format!("{other:?}")],
            };
            format!(
                "{{{}}}",
                list(one.fields.iter().map(field).chain(others).collect())
            )
        }
        Type::Enum(one) => {
            let variants = one.variants.iter();
            let variants =
                variants.map(|one| format!("{} {}", names(&one.name, &one.aliases), text(&one.ty)));
            let variants = list(variants.chain(one.has_other.then(|| "..".into())).collect());
            match &one.tagging {
                Tagging::External => format!("[{variants}]"),
                Tagging::Internal(tag) => format!("{tag}[{variants}]"),
                Tagging::Adjacent(tag, content) => format!("{tag}/{content}[{variants}]"),
                Tagging::Untagged => format!("_[{variants}]"),
            }
        }
        other => format!("{other:?}"),
    }
}

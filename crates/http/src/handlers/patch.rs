//! The body of a patch: a JSON merge patch (RFC 7396) with optional operators, such as `{"$increment": {"votes": 1}}`.

use bonsaidb_core::Error;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::expr::syntax::{
    CHANGES_MAX, Edit, Literal, Path, Update, UpdateStep, parse_paths,
};
use bonsaidb_core::internal::request::write::Mutation;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_local::AsyncDatabase;
use serde_json::Value;

use super::Result;
use crate::block_in_place::run_cpu_bound;
use crate::lookup::Collection;

/// Parses a patch. Its plain fields apply first, and then its operators in their order.
pub fn parse(database: &AsyncDatabase, collection: &Collection, body: &[u8]) -> Result<Mutation> {
    collection.codec()?;
    run_cpu_bound(body.len(), || {
        let update = Update {
            changes: changes(Json::parse(body)?)?,
        };
        // An operator that does not fit the type gets the same status as a plain field.
        let evaluator = database.schematic().evaluator(&collection.name)?;
        let update = evaluator.translate_update(update);
        match update.and_then(|update| evaluator.update(&update).map(|_| update)) {
            Ok(update) => Ok(Mutation::Update(update)),
            Err(Error::InvalidRequest(message) | Error::UnknownField(message)) => {
                Err(Error::invalid_json(message).into())
            }
            Err(error) => Err(error.into()),
        }
    })
}

fn operator(name: &str) -> Option<fn(Literal) -> Edit> {
    Some(match name {
        "$set" | "$compute" => Edit::Set,
        "$increment" => Edit::Increment,
        "$push" => Edit::Push,
        "$remove" => Edit::Remove,
        _ => return None,
    })
}

fn changes(body: Json<'_>) -> Result<Vec<UpdateStep>, Error> {
    let fields = body.fields().unwrap_or_default();
    if fields.iter().all(|(name, _)| operator(name).is_none()) {
        return Ok(vec![UpdateStep::MergePatch(body.as_str().to_owned())]);
    }
    let (mut plain, mut changes) = (Vec::new(), Vec::new());
    for (name, value) in fields {
        let Some(edit) = operator(&name) else {
            plain.push(format!("{}:{}", Value::from(name), value.as_str()));
            continue;
        };
        let invalid = |what: &str| Error::invalid_json(format_args!("{name}: {what}"));
        for (text, operand) in value
            .fields()
            .ok_or_else(|| invalid(r#"expected fields with their values, as in {"votes": 1}"#))?
        {
            let Ok([path]) = <[Path; 1]>::try_from(parse_paths(&text).unwrap_or_default()) else {
                return Err(invalid(&format!(
                    "`{text}` is not a path such as `address.city` or `@['odd name']`"
                )));
            };
            if changes.len() == CHANGES_MAX {
                return Err(invalid(&format!(
                    "a patch is limited to {CHANGES_MAX} operations"
                )));
            }
            let edit = match Literal::of(&operand) {
                constant if name != "$compute" => edit(constant),
                Literal::Text(text) => match parse_paths(&text).map(<[Path; 1]>::try_from) {
                    Ok(Ok([value])) => Edit::Assign(value),
                    Ok(Err(_)) => return Err(invalid("expected one value for each field")),
                    Err(error) => return Err(invalid(&error.in_any_text())),
                },
                _ => {
                    return Err(invalid(
                        r#"expected text, as in {"total": "price * count"}"#,
                    ));
                }
            };
            changes.push(UpdateStep::Field(path, edit));
        }
    }
    if !plain.is_empty() {
        changes.insert(
            0,
            UpdateStep::MergePatch(format!("{{{}}}", plain.join(","))),
        );
    }
    Ok(changes)
}

//! The JSON form of access control rules (permission statements) in the HTTP API: `{"resources": ["bonsaidb.shop"],
//! "actions": ["Database.Document.Get"]}`.
//!
//! Names have the same form as in error messages. A custom resource without a text form uses its serde representation.

use std::collections::HashMap;

use bonsaidb_core::actionable::Configuration;
use bonsaidb_core::permissions::bonsai::{
    parse_action_name, parse_resource_name, resource_name_text,
};
use bonsaidb_core::permissions::{ActionNameList, ResourceName, Statement};
use serde::Deserialize;
use serde_json::{Value, json};

/// A statement in a request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StatementJson {
    resources: Vec<Resource>,
    actions: Actions,
    configuration: Option<HashMap<String, Configuration>>,
}

#[derive(Deserialize)]
#[serde(try_from = "Value")]
struct Resource(ResourceName<'static>);

#[derive(Deserialize)]
#[serde(try_from = "Value")]
struct Actions(ActionNameList);

impl TryFrom<Value> for Resource {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        if let Value::String(text) = &value {
            let name = parse_resource_name(text);
            return name
                .map(Self)
                .map_err(|error| format!("`{text}` is not a resource: {error}"));
        }
        let name = serde_json::from_value(value);
        name.map(Self).map_err(|error| error.to_string())
    }
}

impl TryFrom<Value> for Actions {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, String> {
        let wrong = || "expected `all`, or a list of names".to_owned();
        match value {
            Value::String(all) if all == "all" => Ok(Self(ActionNameList::All)),
            Value::Array(names) => {
                let names = names.iter().map(|name| {
                    let text = name.as_str().filter(|text| *text != "*");
                    let text = text.ok_or_else(wrong)?;
                    let name = parse_action_name(text);
                    name.map_err(|error| format!("`{text}` is not an action: {error}"))
                });
                let names = names.collect::<Result<_, _>>()?;
                Ok(Self(ActionNameList::List(names)))
            }
            _ => Err(wrong()),
        }
    }
}

impl From<StatementJson> for Statement {
    fn from(written: StatementJson) -> Self {
        let resources = written.resources.into_iter().map(|resource| resource.0);
        Self {
            resources: resources.collect(),
            actions: Some(written.actions.0),
            configuration: written.configuration,
        }
    }
}

/// The JSON of a statement, which [`StatementJson`] reads.
pub fn to_json(statement: &Statement) -> Value {
    let resources = statement.resources.iter().map(|name| {
        let text = resource_name_text(name);
        text.map_or_else(|| json!(name), Value::from)
    });
    let actions = match &statement.actions {
        None => json!([]),
        Some(ActionNameList::All) => json!("all"),
        Some(ActionNameList::List(names)) => names.iter().map(ToString::to_string).collect(),
    };
    let mut json = json!({ "resources": resources.collect::<Vec<_>>(), "actions": actions });
    if let Some(configuration) = &statement.configuration {
        json["configuration"] = json!(configuration);
    }
    json
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::permissions::ActionName;
    use bonsaidb_core::permissions::bonsai::database_resource_name;

    use super::*;

    #[test]
    fn statements_are_read_as_they_are_written() {
        let action = ActionName(vec!["Shop".into(), "Refund".into()]);
        for statement in [
            Statement::allow_all_for_any_resource(),
            Statement::for_resource(database_resource_name("my.shop")).allowing(&action),
            // Neither has a text form that round-trips.
            Statement::for_resources([ResourceName::named("shop"), database_resource_name("*")])
                .allowing(&action)
                .with("quota", 5_u64),
        ] {
            let json = to_json(&statement).to_string();
            let written = serde_json::from_str::<StatementJson>(&json).unwrap();
            assert_eq!(Statement::from(written), statement, "{json}");
        }
    }
}

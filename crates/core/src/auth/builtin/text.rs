//! Parsing and formatting of action and resource names, such as `Database.Document.Get` on `bonsaidb.shop.orders`.

use std::fmt::Write;

use bonsaidb_collections::IteratorExt;

use super::BonsaiAction;
use crate::auth::statements::{Action, ActionName, Identifier, ResourceName};
use crate::value::serialization::to_identifier;

/// Parses an action name. Names that do not start with `Server` or `Database` belong to the program, and are not
/// validated.
///
/// # Errors
///
/// A message that lists the valid names.
pub fn parse_action_name(text: &str) -> Result<ActionName, String> {
    let segments = text.split('.').map(|segment| segment.to_owned().into());
    let name = ActionName(segments.collect_vec());
    let known = || BonsaiAction::EVERY.iter().map(Action::name);
    // The length of the common prefix.
    let common = |other: &ActionName| {
        let pairs = other.0.iter().zip(&name.0);
        pairs.take_while(|(one, other)| one == other).count()
    };
    let matched = known().map(|one| common(&one)).max().unwrap_or(0);
    if matched == name.0.len() || (matched == 0 && !text.is_empty() && !resembles_builtin(text)) {
        return Ok(name);
    }
    let mut others = known()
        .filter(|one| common(one) == matched)
        .map(|one| ActionName(one.0.into_iter().take(matched + 1).collect_vec()).to_string())
        .collect_vec();
    others.dedup();
    Err(format!("there are {}", others.join(", ")))
}

fn resembles_builtin(text: &str) -> bool {
    let first = text.split('.').next().unwrap_or_default();
    ["Server", "Database", "*", "all"]
        .iter()
        .any(|builtin| builtin.eq_ignore_ascii_case(first))
}

/// Reads the name of a resource, such as `bonsaidb.shop.orders`, or `*` for everything. `\.` is a dot within a name.
///
/// # Errors
///
/// A message that describes the mistake.
pub fn parse_resource_name(text: &str) -> Result<ResourceName<'static>, String> {
    let segments = segments(text);
    if segments.iter().skip(1).any(String::is_empty) && !segments.contains(&"keyvalue".to_owned()) {
        return Err("a name is missing between two dots".to_owned());
    }
    let mut name = match segments.first().map(String::as_str) {
        Some("*") => ResourceName::any(),
        Some("bonsaidb") => ResourceName::named("bonsaidb"),
        _ => return Err("names begin with bonsaidb, or are * for everything".to_owned()),
    };
    let (top, below) = segments[1..].split_at(segments.len().min(2) - 1);
    for segment in top {
        name = name.and(text_identifier(segment));
    }
    let parts: Vec<_> = match below {
        // A key may have dots.
        [kind, namespace, key @ ..] if kind == "keyvalue" && !key.is_empty() => vec![
            identifier(kind),
            text_identifier(namespace),
            text_identifier(&key.join(".")),
        ],
        [kind, ..] if kind == "keyvalue" => {
            below.iter().map(|name| text_identifier(name)).collect_vec()
        }
        [name]
            if ["user", "role", "authentication-token"].contains(&&*top[0])
                && matches!(identifier(name), Identifier::String(_)) =>
        {
            return Err("name it by its id, as in bonsaidb.user.3".to_owned());
        }
        [any, name] if any == "*" && !["*", "document", "view"].contains(&&**name) => {
            return Err(
                "`*` stands for a whole collection, with its authority: write private.NAME, or * \
                 alone"
                    .to_owned(),
            );
        }
        [kind, topic @ ..] if kind == "pubsub" && !topic.is_empty() => {
            vec![identifier(kind), topic_identifier(&topic.join("."))?]
        }
        // A user, a role or the vault.
        [first, ..] if is_number(first) || ["*", "key", "pubsub"].contains(&&**first) => {
            below.iter().map(|part| identifier(part)).collect_vec()
        }
        [_, ..] => in_collection(below)
            .iter()
            .map(|part| identifier(part))
            .collect_vec(),
        [] => Vec::new(),
    };
    Ok(parts.into_iter().fold(name, ResourceName::and))
}

/// The collection name with its authority is one segment, and so is everything after `document` or `view`.
fn in_collection(segments: &[String]) -> Vec<String> {
    let is_kind = |segment: &String| ["document", "view"].contains(&&**segment);
    let end = segments.iter().position(is_kind);
    let (collection, rest) = segments.split_at(end.unwrap_or(segments.len()));
    let collection = match collection {
        [name] => format!("private.{name}"),
        names => names.join("."),
    };
    let mut parts = vec![collection];
    if let [kind, item @ ..] = rest {
        parts.push(kind.clone());
        if !item.is_empty() {
            parts.push(item.join("."));
        }
    }
    parts
}

fn segments(text: &str) -> Vec<String> {
    let mut segments = vec![String::new()];
    let mut characters = text.chars().peekable();
    while let Some(character) = characters.next() {
        let last = segments.last_mut().expect("there is a first one");
        match character {
            '\\' if characters.next_if_eq(&'.').is_some() => last.push('.'),
            '.' => segments.push(String::new()),
            character => last.push(character),
        }
    }
    segments
}

fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}

/// Reads a segment that names text, also if it has only digits.
fn text_identifier(text: &str) -> Identifier<'static> {
    match identifier(text) {
        Identifier::Integer(_) => Identifier::from(text.to_owned()),
        other => other,
    }
}

/// Parses a topic. A text topic is identified by its serialized bytes, as in `publish`.
fn topic_identifier(text: &str) -> Result<Identifier<'static>, String> {
    match text_identifier(text) {
        Identifier::String(topic) => to_identifier(&topic)
            .map(Identifier::from)
            .map_err(|error| error.to_string()),
        other => Ok(other),
    }
}

/// Reads a segment: a number, bytes such as `$0a`, `*` for any, or text.
fn identifier(text: &str) -> Identifier<'static> {
    if text == "*" {
        return Identifier::Any;
    }
    if let Ok(number) = text.parse::<u64>() {
        return Identifier::from(number);
    }
    let bytes = text.strip_prefix('$').and_then(crate::support::hex::decode);
    bytes.map_or_else(|| Identifier::from(text.to_owned()), Identifier::from)
}

/// Returns the text that [`parse_resource_name`] reads as `name`. There is none for some resources of programs.
#[must_use]
pub fn resource_name_text(name: &ResourceName<'_>) -> Option<String> {
    // The name of a collection has dots of its own, everywhere else they are escaped.
    let with_escapes = |is_escaped: fn(usize) -> bool| {
        let mut text = String::new();
        for (index, segment) in name.as_ref().iter().enumerate() {
            let separator = if index == 0 { "" } else { "." };
            let mut segment = segment.to_string();
            if is_escaped(index) {
                segment = segment.replace('.', r"\.");
            }
            let _ = write!(text, "{separator}{segment}");
        }
        text
    };
    let texts = [with_escapes(|index| index == 1), with_escapes(|_| true)];
    let round_trips = |text: &String| parse_resource_name(text).is_ok_and(|read| read == *name);
    texts.into_iter().find(round_trips)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::builtin::{
        database_resource_name, document_resource_name, keyvalue_key_resource_name,
        pubsub_topic_resource_name, user_resource_name, view_resource_name,
    };
    use crate::typed::document::DocumentId;
    use crate::typed::schema::{CollectionName, Qualified, ViewName};

    #[test]
    fn action_name_with_extra_segment_is_rejected() {
        assert_eq!(
            parse_action_name("Database.Compact.X").unwrap_err(),
            "there are Database.Compact"
        );
    }

    #[test]
    fn resource_names_parse_as_errors_display_them() {
        let orders = CollectionName::private("orders");
        let theirs = CollectionName::new("my.authority", "orders");
        let id = DocumentId::from_u64(42);
        let view = ViewName {
            collection: orders.clone(),
            name: "by-status".into(),
        };
        for name in [
            document_resource_name("shop", &orders, &id),
            document_resource_name("shop", &theirs, &id),
            view_resource_name("shop", &view),
            keyvalue_key_resource_name("shop", None, "key"),
            keyvalue_key_resource_name("shop", Some("names"), "key"),
            pubsub_topic_resource_name("shop", &[1, 2]),
            user_resource_name(7),
            ResourceName::any(),
        ] {
            assert_eq!(
                parse_resource_name(&name.to_string()),
                Ok(name.to_owned()),
                "{name}"
            );
        }
        let short = parse_resource_name("bonsaidb.shop.orders.document.42");
        assert_eq!(
            short,
            Ok(document_resource_name("shop", &orders, &id).to_owned())
        );
        let dotted = parse_resource_name(r"bonsaidb.my\.shop").unwrap();
        assert_eq!(dotted, ResourceName::named("bonsaidb").and("my.shop"));
        assert!(
            parse_resource_name("shop.orders").is_err()
                && parse_resource_name("bonsaidb..orders").is_err()
        );
    }

    #[test]
    fn resource_names_round_trip_through_text() {
        let orders = CollectionName::private("orders");
        let id = DocumentId::from_u64(42);
        for (name, text) in [
            (database_resource_name("my.shop"), r"bonsaidb.my\.shop"),
            (
                document_resource_name("my.shop", &orders, &id),
                r"bonsaidb.my\.shop.private.orders.document.$000000000000002a",
            ),
            (
                keyvalue_key_resource_name("shop", None, "a.b"),
                "bonsaidb.shop.keyvalue..a.b",
            ),
        ] {
            assert_eq!(resource_name_text(&name).as_deref(), Some(text));
            assert_eq!(parse_resource_name(text).unwrap(), name);
        }
        // It would be read as everything.
        assert_eq!(resource_name_text(&database_resource_name("*")), None);
        assert_eq!(resource_name_text(&ResourceName::named("shop")), None);
    }

    #[test]
    fn an_unknown_action_is_an_error() {
        for known in ["Database", "Database.Document.Get", "Shop.Refund"] {
            assert_eq!(parse_action_name(known).unwrap().to_string(), known);
        }
        let error = parse_action_name("Database.View.Gt").unwrap_err();
        assert_eq!(
            error,
            "there are Database.View.Query, Database.View.Reduce, Database.View.DeleteDocs"
        );
        assert_eq!(
            parse_action_name("database.Compact").unwrap_err(),
            "there are Server, Database"
        );
        assert!(parse_action_name("").is_err());
    }

    #[test]
    fn keys_and_topics_are_read_as_requests_name_them() {
        let key = parse_resource_name("bonsaidb.2024.keyvalue.sessions.7").unwrap();
        assert_eq!(
            key,
            keyvalue_key_resource_name("2024", Some("sessions"), "7")
        );
        let topic = parse_resource_name("bonsaidb.shop.pubsub.weather.today").unwrap();
        assert_eq!(
            topic,
            pubsub_topic_resource_name("shop", &to_identifier(&"weather.today").unwrap())
        );
    }
}

//! Routes for the key-value store.

use std::time::Duration;

use bonsaidb_core::Error;
use bonsaidb_core::internal::request::{AsyncService, Request};
use bonsaidb_core::internal::value::json;
use bonsaidb_core::internal::value::json::Json;
use bonsaidb_core::keyvalue::{
    AsyncKeyValue, Command, KeyCheck, KeyOperation, KeyRange, KeyStatus, Numeric, Output,
    SetCommand, Timestamp, Value,
};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_maintenance::inspect::Contents;
use serde_json::json;

use super::{Problem, Query, RequestContext, Response, Result};
use crate::block_in_place::run_cpu_bound;

const PAGE_KEYS_MAX: u32 = 1_000;
/// A page ends early at this many bytes of values.
const PAGE_BYTES: usize = 4 << 20;

fn to_json(value: &Value) -> serde_json::Value {
    match value {
        Value::Bytes(bytes) => Contents::read(bytes).json(),
        Value::Numeric(Numeric::Integer(number)) => json!(number),
        Value::Numeric(Numeric::UnsignedInteger(number)) => json!(number),
        Value::Numeric(Numeric::Float(number)) if number.is_finite() => json!(number),
        Value::Numeric(Numeric::Float(number)) => json!({ "$number": number.to_string() }),
    }
}

/// Parses a JSON number.
fn number(body: &[u8]) -> Option<Numeric> {
    let signed = json::parse(body).map(Numeric::Integer);
    let unsigned = |_| json::parse(body).map(Numeric::UnsignedInteger);
    let float = |_| json::read(body).map(|read| Numeric::Float(read.value));
    signed.or_else(unsigned).or_else(float).ok()
}

/// Converts a body to a value. If it equals the JSON of `stored`, that value is kept, since JSON loses type
/// information.
fn from_json(body: &[u8], stored: Option<Value>) -> Result<Value> {
    let (parsed, plain) = (Json::parse(body)?, serde_json::from_slice(body).ok());
    if let Some(stored) = stored.filter(|stored| Some(to_json(stored)) == plain) {
        return Ok(stored);
    }
    Ok(match (parsed.bytes(), number(body)) {
        (Some(bytes), _) => Value::Bytes(bytes.into()),
        (None, Some(number)) if !parsed.is_wide_integer() => Value::Numeric(number),
        (None, _) => Value::serialized(&parsed)?,
    })
}

/// Executes a command on the key in the path.
async fn execute_in(
    context: &RequestContext<'_>,
    namespace: Option<String>,
    command: Command,
) -> Result<Output> {
    let operation = KeyOperation {
        namespace,
        key: context.param(1).to_owned(),
        command,
    };
    let database = context.database().await?;
    Ok(database.execute_key_operation(operation).await?)
}

fn missing(context: &RequestContext<'_>) -> Problem {
    Problem::new(
        404,
        "key-not-found",
        format!("there is no key `{}`", context.param(1)),
    )
}

/// Lists keys. With `values`, it includes their values and TTLs in seconds.
pub async fn list(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let limit = query.take_number("limit")?.unwrap_or(PAGE_KEYS_MAX);
    if limit > PAGE_KEYS_MAX {
        return Err(Problem::invalid(format!(
            "a page is limited to {PAGE_KEYS_MAX} keys"
        )));
    }
    let with_values = query.take_flag("values")?;
    let range = KeyRange {
        namespace: query.take("ns"),
        prefix: query.take("prefix").unwrap_or_default(),
        after: query.take("after"),
        limit: Some(limit.saturating_add(1)),
    };
    let (database, namespace) = (context.database().await?, range.namespace.clone());
    let mut keys = database.list_keys_in(range).await?;
    let has_more = keys.len() > limit as usize;
    keys.truncate(limit as usize);
    let after = keys.last().filter(|_| has_more).cloned();
    if with_values {
        let (entries, stopped_at) = entries(&database, namespace.as_deref(), keys).await?;
        let mut body = br#"{"items":["#.to_vec();
        for (key, value, expiration) in entries {
            // One at a time: a tree of JSON takes many times the bytes of its value.
            run_cpu_bound(length(&value), || {
                let mut entry = json!({ "key": key, "value": to_json(&value) });
                if let Some(expiration) = expiration {
                    entry["ttl"] =
                        json!(expiration.seconds.saturating_sub(Timestamp::now().seconds));
                }
                body.extend_from_slice(format!("{entry},").as_bytes());
            });
        }
        body.pop_if(|last| *last == b',');
        body.extend_from_slice(
            format!(r#"],"after":{}}}"#, json!(stopped_at.or(after))).as_bytes(),
        );
        return Ok(Response::new(200, body));
    }
    Ok(Response::json(
        200,
        &json!({ "items": keys, "after": after }),
    )?)
}

/// A key with its value and expiration.
type Entry = (String, Value, Option<Timestamp>);

/// Reads the keys that still exist, up to [`PAGE_BYTES`]. Also returns the last key read, if any remain.
async fn entries(
    database: &AsyncDatabase,
    namespace: Option<&str>,
    keys: Vec<String>,
) -> Result<(Vec<Entry>, Option<String>), Error> {
    let (mut entries, mut bytes) = (Vec::<Entry>::new(), 0);
    for key in keys {
        if bytes >= PAGE_BYTES {
            let last = entries.last().map(|(key, ..)| key.clone());
            return Ok((entries, last));
        }
        tokio::task::consume_budget().await; // The reads may all run inline.
        let request = Request::KeyExpiration(namespace.map(str::to_owned), key.clone());
        let expiration = database.call(request).await?.try_into()?;
        let get = KeyOperation {
            namespace: namespace.map(str::to_owned),
            key: key.clone(),
            command: Command::Get { delete: false },
        };
        if let Output::Value(Some(value)) = database.execute_key_operation(get).await? {
            bytes += length(&value);
            entries.push((key, value, expiration));
        }
    }
    Ok((entries, None))
}

fn length(value: &Value) -> usize {
    match value {
        Value::Bytes(bytes) => bytes.len(),
        Value::Numeric(_) => 8,
    }
}

/// Gets the value of a key.
pub async fn get(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    match execute_in(&context, query.take("ns"), Command::Get { delete: false }).await? {
        Output::Value(Some(value)) => Ok(Response::json(200, &to_json(&value))?),
        _ => Err(missing(&context)),
    }
}

/// Sets the value of a key: always, or if it has none (`If-None-Match: *`). `ttl` is in seconds.
pub async fn set(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let namespace = query.take("ns");
    let stored = match execute_in(&context, namespace.clone(), Command::Get { delete: false }).await
    {
        Ok(Output::Value(stored)) => stored,
        _ => None, // The session may lack the permission to read the key.
    };
    let value = from_json(&context.request.body, stored)?;
    let ttl = query.take_number::<u64>("ttl")?;
    let check = match context.request.header("if-none-match") {
        None => None,
        Some("*") => Some(KeyCheck::OnlyIfVacant),
        Some(_) => {
            return Err(Problem::invalid(
                "keys have no revision: `If-None-Match` is `*`",
            ));
        }
    };
    let set = SetCommand {
        check,
        ..SetCommand::new(value)
    };
    let command = set.expiring_in(ttl.map(Duration::from_secs));
    match execute_in(&context, namespace, command).await? {
        Output::Status(KeyStatus::NotChanged) => {
            let detail = format!("there is a key `{}` already", context.param(1));
            Err(Problem::new(412, "key-exists", detail))
        }
        _ => Ok(Response::no_content()),
    }
}

/// Increments a key by the number in the body. The stored number keeps its type.
pub async fn add(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    let amount = number(&context.request.body);
    let amount = amount.ok_or_else(|| Problem::invalid("the body must be the number to add"))?;
    let namespace = query.take("ns");
    let execute = |command| execute_in(&context, namespace.clone(), command);
    let stored = execute(Command::Get { delete: false }).await?;
    let stored = match &stored {
        Output::Value(Some(Value::Numeric(stored))) => Some(stored),
        Output::Value(Some(Value::Bytes(_))) => {
            return Err(Problem::invalid(
                "the key holds bytes, which cannot be incremented or decremented",
            ));
        }
        _ => None,
    };
    match execute(increment_command(stored, amount)).await? {
        Output::Value(Some(value)) => Ok(Response::json(200, &to_json(&value))?),
        _ => Ok(Response::no_content()),
    }
}

/// Returns the command that adds `amount` and keeps the numeric type of `stored`.
fn increment_command(stored: Option<&Numeric>, amount: Numeric) -> Command {
    let saturating = true;
    let amount = match (stored, amount) {
        (Some(Numeric::Float(_)), amount) => Numeric::Float(amount.as_f64_lossy()),
        (Some(Numeric::UnsignedInteger(_)), Numeric::Integer(amount)) if amount < 0 => {
            let amount = Numeric::UnsignedInteger(amount.unsigned_abs());
            return Command::Decrement { amount, saturating };
        }
        (Some(Numeric::UnsignedInteger(_)), Numeric::Integer(amount)) => {
            Numeric::UnsignedInteger(amount.unsigned_abs())
        }
        (_, amount) => amount,
    };
    Command::Increment { amount, saturating }
}

/// Deletes a key.
pub async fn delete(context: RequestContext<'_>, query: &mut Query) -> Result<Response> {
    match execute_in(&context, query.take("ns"), Command::Delete).await? {
        Output::Status(KeyStatus::NotChanged) => Err(missing(&context)),
        _ => Ok(Response::no_content()),
    }
}

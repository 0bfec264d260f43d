//! The `kv` commands: get, set, increment, delete and list entries of the key-value store.

use anyhow::Result;
use bonsaidb_http::internal::gateway::{Method, Request};
use clap::Subcommand;

use super::input::json_or_text;
use crate::output::Output;
use crate::target::{Target, get, items};

#[derive(Subcommand, Clone, Debug)]
pub(super) enum KvCommand {
    /// Print the value of a key
    Get {
        /// The key
        key: String,
    },
    /// Set the value of a key
    Set {
        /// The key
        key: String,
        /// The value in JSON; anything else is stored as a string
        #[arg(allow_negative_numbers = true)]
        value: String,
        /// The time to live
        #[arg(long, value_name = "SECONDS")]
        ttl: Option<u64>,
    },
    /// Increment a numeric value
    Incr {
        /// The key
        key: String,
        /// The amount
        #[arg(default_value = "1", allow_negative_numbers = true)]
        by: String,
    },
    /// Delete a key
    Delete {
        /// The key
        key: String,
    },
    /// List keys
    List {
        /// Only keys with this prefix
        prefix: Option<String>,
    },
}

impl KvCommand {
    /// Whether nothing is written.
    pub const fn only_reads(&self) -> bool {
        matches!(self, Self::Get { .. } | Self::List { .. })
    }

    pub async fn execute(self, target: &Target, database: &str, output: &Output) -> Result<()> {
        let of_key = |method, key: &str| Request::new(method, ["db", database, "kv", key]);
        match self {
            Self::Get { key } => {
                output.print(&target.request_json(of_key(Method::Get, &key)).await?);
            }
            Self::Set { key, value, ttl } => {
                let request = of_key(Method::Put, &key).with_body(json_or_text(&value));
                let request = match ttl {
                    Some(seconds) => request.with_query("ttl", &seconds.to_string()),
                    None => request,
                };
                target.request(request).await?;
            }
            Self::Incr { key, by } => {
                let request = of_key(Method::Post, &key).with_body(by);
                output.print(&target.request_json(request).await?);
            }
            Self::Delete { key } => drop(target.request(of_key(Method::Delete, &key)).await?),
            Self::List { prefix } => {
                let prefix = prefix.unwrap_or_default();
                let first = get(["db", database, "kv"]).with_query("prefix", &prefix);
                let mut next = Some(first.clone());
                while let Some(request) = next {
                    let page = target.request_json(request).await?;
                    for key in items(&page["items"]) {
                        output.print(key);
                    }
                    let after = page["after"].as_str();
                    next = after.map(|after| first.clone().with_query("after", after));
                }
            }
        }
        Ok(())
    }
}

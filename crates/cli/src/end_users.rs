//! The `end-users` commands, which list, search and delete the users who have signed up.

use anyhow::Result;
use bonsaidb_http::internal::gateway::{Method, Request};
use clap::Subcommand;

use crate::output::Output;
use crate::target::{Target, get, items};

/// Commands for end users.
#[derive(Subcommand, Debug)]
pub enum EndUsersCommand {
    /// List end users, one JSON line each
    List {
        /// An id, the beginning of a name, or that of an address including its `@`
        search: Option<String>,
        /// The most users to list
        #[arg(long)]
        limit: Option<usize>,
    },
    /// Delete an end user and the profile
    Delete {
        /// The name of the user
        username: String,
    },
}

impl EndUsersCommand {
    pub(crate) async fn execute(self, target: &Target) -> Result<()> {
        let output = Output::new(true);
        match self {
            Self::List { search, limit } => {
                let first = get(["end-users"]).with_query("search", &search.unwrap_or_default());
                let (mut next, mut left) = (Some(first.clone()), limit.unwrap_or(usize::MAX));
                while let Some(request) = next.filter(|_| left > 0 && !output.is_closed()) {
                    let page = target.request_json(request).await?;
                    for user in items(&page["items"]).take(left) {
                        output.print(user);
                        left -= 1;
                    }
                    next = page["after"]
                        .as_str()
                        .map(|after| first.clone().with_query("after", after));
                }
            }
            Self::Delete { username } => {
                target
                    .request(Request::new(Method::Delete, ["end-users", &username]))
                    .await?;
                let note = if target.is_local() {
                    "; the server deletes the profile when it starts"
                } else {
                    ""
                };
                output.line(&format!("deleted end user `{username}`{note}"));
            }
        }
        output.finish()
    }
}

//! The `admin token` commands, for authentication tokens.

use std::time::SystemTime;

use bonsaidb_core::connection::{AsyncStorageConnection, StorageConnection};
use bonsaidb_macros::twin;
use clap::Subcommand;

use crate::Result;
use crate::accounts::tokens::{self, Owner, Summary};

fn parse_id(text: &str) -> Result<u64, String> {
    tokens::parse_id(text).ok_or_else(|| "expected the id that `admin token list` shows".to_owned())
}

/// Commands for tokens.
#[derive(Subcommand, Debug)]
pub enum TokenCommand {
    /// List tokens with their id, owner and age
    List,
    /// Create a token, and print it. It is not shown again
    Create {
        /// The user that the token authenticates
        #[arg(required_unless_present = "role")]
        username: Option<String>,
        /// Authenticate a role instead
        #[arg(long, conflicts_with = "username")]
        role: Option<String>,
        /// The lifetime, such as 90d or 12h; unlimited by default
        #[arg(long, value_name = "TIME", value_parser = crate::cli::time::parse_time)]
        expires_in: Option<std::time::Duration>,
    },
    /// Revoke a token
    Delete {
        /// The id of the token, or the whole token
        #[arg(value_parser = parse_id)]
        id: u64,
    },
}

#[twin(methods)]
impl TokenCommand {
    /// Runs the command, and prints its result.
    ///
    /// # Errors
    ///
    /// Those of reading and storing tokens.
    pub async fn execute_async<SC: AsyncStorageConnection>(self, storage: &SC) -> Result<()> {
        let admin = storage.admin().await;
        match self {
            Self::List => tokens::list_async(&admin)
                .await?
                .into_iter()
                .for_each(print),
            Self::Create {
                username,
                role,
                expires_in,
            } => {
                let user = Owner::User(username.as_deref().unwrap_or_default());
                let owner = role.as_deref().map_or(user, Owner::Role);
                let (_, text) = tokens::create_async(owner, expires_in, &admin).await?;
                println!("{}", text.as_str());
            }
            Self::Delete { id } => {
                tokens::delete_async(id, &admin).await?;
                println!("deleted token {id}");
            }
        }
        Ok(())
    }
}

fn print(token: Summary) {
    const HOUR: u64 = 60 * 60;
    let owner = token.owner.map_or_else(
        || "deleted".to_owned(),
        |name| format!("{} `{name}`", token.owner_kind),
    );
    let days = token.created.elapsed().unwrap_or_default().as_secs() / (24 * HOUR);
    let left = token
        .expires
        .map(|end| end.duration_since(SystemTime::now()));
    let expiry = match left.map(|left| left.map(|left| left.as_secs())) {
        None => String::new(),
        Some(Err(_)) => "  expired".to_owned(),
        Some(Ok(left)) if left < 2 * HOUR => format!("  expires in {} minutes", left.div_ceil(60)),
        Some(Ok(left)) => format!("  expires in {} hours", left.div_ceil(HOUR)),
    };
    println!("{}  {owner}  {days} days old{expiry}", token.id);
}

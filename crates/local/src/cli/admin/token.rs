//! The `admin token` commands, for authentication tokens.

use std::time::SystemTime;

use bonsaidb_core::admin::{AuthenticationToken, Role, User};
use bonsaidb_core::connection::{
    AsyncStorageConnection, IdentityId, IdentityReference, StorageConnection,
};

use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;
use clap::Subcommand;

use super::not_found;
use crate::Result;

fn parse_id(text: &str) -> Result<u64, String> {
    let id = AuthenticationToken::from_text(text)
        .map(|(id, _)| id)
        .or_else(|| text.parse().ok());
    id.ok_or_else(|| "expected the id that `admin token list` shows".to_owned())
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
        #[arg(long, value_name = "TIME", value_parser = crate::cli::parse_time)]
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
            Self::List => {
                for token in AuthenticationToken::all_async(&admin).query().await? {
                    let owner = match token.contents.identity {
                        IdentityId::User(id) => {
                            let user = User::get_async(&id, &admin).await?;
                            user.map(|user| format!("user `{}`", user.contents.username))
                        }
                        IdentityId::Role(id) => {
                            let role = Role::get_async(&id, &admin).await?;
                            role.map(|role| format!("role `{}`", role.contents.name))
                        }
                        _ => None,
                    };
                    let owner = owner.unwrap_or_else(|| "deleted".to_owned());
                    let created = SystemTime::try_from(token.contents.created_at);
                    let age = created.ok().and_then(|at| at.elapsed().ok());
                    let days = age.unwrap_or_default().as_secs() / (24 * 60 * 60);
                    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
                    let expiry = match token
                        .contents
                        .expiry()
                        .map(|expiry| expiry.checked_sub(now))
                    {
                        None => String::new(),
                        Some(None) => "  expired".to_owned(),
                        Some(Some(left)) if left.as_secs() < 2 * 60 * 60 => {
                            format!("  expires in {} minutes", left.as_secs().div_ceil(60))
                        }
                        Some(Some(left)) => {
                            format!("  expires in {} hours", left.as_secs().div_ceil(60 * 60))
                        }
                    };
                    println!("{}  {owner}  {days} days old{expiry}", token.header.id);
                }
            }
            Self::Create {
                username,
                role,
                expires_in,
            } => {
                let name = role.as_deref().or(username.as_deref()).unwrap_or_default();
                let (kind, identity) = match role {
                    Some(_) => ("role", IdentityReference::role(name)?),
                    None => ("user", IdentityReference::user(name)?),
                };
                // Creating the token would report this as a failed login.
                if identity.resolve_async(&admin).await?.is_none() {
                    return Err(not_found(kind, name));
                }
                let token =
                    AuthenticationToken::create_expiring_async(&identity, expires_in, &admin)
                        .await?;
                let text = AuthenticationToken::to_text(token.header.id, &token.contents.token);
                println!("{}", text.as_str());
            }
            Self::Delete { id } => {
                let token = AuthenticationToken::get_async(&id, &admin).await?;
                let token = token.ok_or_else(|| not_found("token", &id.to_string()))?;
                token.delete_async(&admin).await?;
                println!("deleted token {id}");
            }
        }
        Ok(())
    }
}

//! Token logins, by a single-use challenge and response.

use crate::Result;
use crate::auth::Accounts;
use crate::auth::proof::{Proof, has_expired};
use crate::host::Host;
use bonsaidb_core as core;
use bonsaidb_core::admin::AuthenticationToken;
use bonsaidb_core::connection::{AuthenticationMethod, Identity, SessionAuthentication};
use bonsaidb_core::permissions::bonsai::{ServerAction, authentication_token_resource_name};
use bonsaidb_core::schema::SerializedCollection;
use std::sync::Arc;
use std::time::Duration;

use bonsaidb_core::admin::{Role, User};
use bonsaidb_core::connection::{IdentityId, TokenChallengeAlgorithm};
use bonsaidb_core::key::time::TimestampAsNanoseconds;

/// The tolerated clock skew of a client.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(300);

/// Verifies the timestamp of a token login, and returns a challenge.
pub fn challenge(
    accounts: &Accounts<'_, impl Host>,
    id: u64,
    time: TimestampAsNanoseconds,
    time_hash: &[u8],
    algorithm: TokenChallengeAlgorithm,
) -> Result<SessionAuthentication> {
    let action = ServerAction::Authenticate(AuthenticationMethod::Token);
    accounts.check(authentication_token_resource_name(id), action)?;
    let now = TimestampAsNanoseconds::now();
    let is_within_skew = now
        .duration_between(&time)
        .is_ok_and(|skew| skew <= CLOCK_TOLERANCE);
    let token = AuthenticationToken::get(&id, &accounts.host.internal_admin())?;
    let token = token
        .filter(|token| is_within_skew && !has_expired(token.contents.expiry()))
        .ok_or(core::Error::InvalidCredentials)?;
    let token = token.contents.token;
    AuthenticationToken::check_request_time(time, time_hash, algorithm, &token)?;
    let mut nonce = [0; 32];
    getrandom::fill(&mut nonce).map_err(core::Error::no_entropy)?;
    Ok(SessionAuthentication::TokenChallenge {
        id,
        algorithm,
        nonce,
        server_timestamp: now,
    })
}

/// Verifies the response to the session's challenge. Each challenge allows one attempt.
pub fn verify_response(
    accounts: &Accounts<'_, impl Host>,
    response: &[u8],
) -> Result<(SessionAuthentication, Proof)> {
    let denied = || core::Error::InvalidCredentials;
    let session = accounts.session.as_ref().ok_or_else(denied)?;
    let SessionAuthentication::TokenChallenge {
        id,
        algorithm,
        nonce,
        server_timestamp,
    } = &session.session().authentication
    else {
        return Err(denied().into());
    };
    if !session.take_challenge() {
        return Err(denied().into());
    }
    let admin = accounts.host.internal_admin();
    let token = AuthenticationToken::get(id, &admin)?
        .ok_or_else(denied)?
        .contents;
    token.validate_challenge(*algorithm, *server_timestamp, nonce, response)?;
    let identity = match token.identity {
        IdentityId::User(id) => {
            let username = User::get(&id, &admin)?
                .ok_or_else(denied)?
                .contents
                .username;
            Identity::User { id, username }
        }
        IdentityId::Role(id) => {
            let name = Role::get(&id, &admin)?.ok_or_else(denied)?.contents.name;
            Identity::Role { id, name }
        }
        _ => return Err(denied().into()),
    };
    Ok((
        SessionAuthentication::Identity(Arc::new(identity)),
        Proof::of_token(*id, &token),
    ))
}

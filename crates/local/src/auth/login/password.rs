//! Password logins, password changes, and the first administrator.

use super::{Login, Verified};
use crate::auth::{Accounts, Proof, staff, users};
use crate::host::Host;
use crate::{Error, Result};
use bonsaidb_core as core;
use bonsaidb_core::Error::{DocumentConflict, UniqueKeyViolation};
#[cfg(feature = "async")]
use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::connection::{
    AuthenticationMethod, Connection, HasSession, Identity, SessionAuthentication,
};
use bonsaidb_core::permissions::bonsai::ServerAction;
use bonsaidb_core::permissions::bonsai::user_resource_name;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_core::transaction::{OperationResult, Transaction};
use bonsaidb_macros::twin;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::LazyLock;
use std::time::Instant;

use bonsaidb_core::admin::{PermissionGroup, User};
use bonsaidb_core::circulate::flume::Receiver;
use bonsaidb_core::connection::SensitiveString;
use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, bonsaidb_resource_name};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::{NamedCollection, NamedReference};

use crate::limiter::Account;
use crate::passwords::{PASSWORD_BYTES_MAX, Passwords, Verification};

/// The name of the group with all permissions.
const ADMINISTRATORS: &str = "administrators";
/// The number of users that are searched for a decoy hash.
const DECOY_USERS_MAX: u32 = 100;

pub struct PasswordLogin {
    user: Option<CollectionDocument<User>>,
    attempt: Attempt,
    pub checked: Receiver<Result<Verification>>,
    /// The result, if an async caller has received it already.
    pub result: Option<Result<Verification>>,
}

/// A login attempt in flight. It counts as failed unless it succeeds, even if the caller abandons it.
struct Attempt {
    passwords: Arc<Passwords>,
    account: Account,
    address: Option<std::net::IpAddr>,
    has_succeeded: bool,
}

impl Drop for Attempt {
    fn drop(&mut self) {
        self.passwords.limiter.end_login(
            self.account,
            self.address,
            self.has_succeeded,
            Instant::now(),
        );
    }
}

/// Queues the verification of a password. A missing user or hash costs the same work, to prevent user enumeration.
pub fn begin(
    accounts: &Accounts<'_, impl Host>,
    user: &NamedReference<'_, u64>,
    password: SensitiveString,
) -> Result<Login> {
    static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    let admin = accounts.host.internal_admin();
    let found = User::load(user, &admin)?;
    let id = found.as_ref().map_or(0, |user| user.header.id);
    let method = AuthenticationMethod::PasswordHash;
    accounts.check_on(
        &user_resource_name(id),
        user,
        ServerAction::Authenticate(method),
    )?;
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(core::Error::InvalidCredentials.into());
    }
    let account = match &found {
        Some(user) => Account::User(user.header.id),
        None => Account::Unknown(HASHER.hash_one(format!("{user:?}"))),
    };
    let passwords = &accounts.auth.passwords;
    let due = passwords
        .limiter
        .begin_login(account, accounts.client_address, Instant::now())?;
    let attempt = Attempt {
        passwords: Arc::clone(passwords),
        account,
        address: accounts.client_address,
        has_succeeded: false,
    };
    let mut hash = found
        .as_ref()
        .and_then(|user| user.contents.argon_hash.clone());
    let has_password = hash.is_some();
    // Use another user's hash as a decoy. Without one, a new hash is computed.
    if !has_password {
        let users = User::all(&admin).limit(DECOY_USERS_MAX).query()?;
        hash = users.into_iter().find_map(|user| user.contents.argon_hash);
    }
    Ok(Login::Password(PasswordLogin {
        user: found,
        result: None,
        attempt,
        checked: passwords.check(due, accounts.client_address, password, hash, has_password),
    }))
}

pub fn verify(accounts: &Accounts<'_, impl Host>, mut login: PasswordLogin) -> Result<Verified> {
    let checked = login.result.take().or_else(|| login.checked.recv().ok());
    let checked = checked.ok_or(Error::TooManyLogins)??;
    let denied = || core::Error::InvalidCredentials;
    let before = login
        .user
        .take()
        .filter(|_| checked.is_correct)
        .ok_or_else(denied)?;
    // The user may have been deleted, or changed its password, during the verification.
    let user = User::get(&before.header.id, &accounts.host.internal_admin())?;
    let is_same =
        |user: &CollectionDocument<User>| user.contents.argon_hash == before.contents.argon_hash;
    let mut user = user.filter(is_same).ok_or_else(denied)?;
    login.attempt.has_succeeded = true;
    let identity = Identity::User {
        id: user.header.id,
        username: user.contents.username.clone(),
    };
    let new_hash = checked.new_hash.as_ref().map(|hash| &hash.0[..]);
    let proof = Proof::of_password(user.header.id, &user.contents, new_hash);
    let rehashed = checked.new_hash.map(|hash| {
        user.contents.argon_hash = Some(hash);
        user
    });
    let identity = SessionAuthentication::Identity(Arc::new(identity));
    Ok((identity, proof, rehashed))
}

/// Creates a user with all permissions, unless a staff account exists.
#[twin(optional)]
pub async fn create_first_administrator_async(
    accounts: &Accounts<'_, impl Host>,
    admin: &impl AsyncConnection,
    username: &str,
    password: SensitiveString,
) -> Result<Option<u64>> {
    if accounts.session().is_some() {
        let create = BonsaiAction::Server(ServerAction::CreateUser);
        Permissions::default().check(bonsaidb_resource_name(), &create)?;
    }
    let first_staff_account = || staff::staff_async(admin, 1);
    if !first_staff_account().await?.is_empty() {
        return Ok(None);
    }
    let hash = accounts.auth.passwords.hash(password)?.recv_async().await;
    let mut user = User::default_with_username(username);
    user.argon_hash = Some(hash.map_err(|_| Error::TooManyLogins)??);
    loop {
        // The user commits with a change of the group, so the revision that is read here lets only one caller succeed.
        let group = PermissionGroup::load_async(ADMINISTRATORS, admin).await?;
        if !first_staff_account().await?.is_empty() {
            return Ok(None);
        }
        if let Some(other) = User::load_async(username, admin).await?
            && staff::END_USER_IDS.contains(&other.header.id)
        {
            let text =
                format!("an end user has the name `{username}`: choose another, such as `admin`");
            return Err(core::Error::invalid_request(text).into());
        }
        let mut transaction = Transaction::new();
        if let Some(mut group) = group {
            let everything = Statement::allow_all_for_any_resource();
            group.contents.statements.push(everything);
            group.update_in_transaction(&mut transaction)?;
            user.groups = vec![group.header.id];
            user.push_in_transaction(&mut transaction)?;
        } else {
            PermissionGroup::named(ADMINISTRATORS).push_in_transaction(&mut transaction)?;
        }
        match transaction.apply_async(admin).await.as_deref() {
            Ok([_, OperationResult::DocumentUpdated { header, .. }]) => {
                return Ok(Some(header.id.deserialize()?));
            }
            Ok(_) | Err(DocumentConflict(..) | UniqueKeyViolation { .. }) => {}
            Err(error) => return Err(error.clone().into()),
        }
    }
}

/// Sets the password of a user. This revokes all sessions of the old password, except the caller's.
#[twin(optional)]
pub async fn set_password_async(
    accounts: &Accounts<'_, impl Host>,
    admin: &impl AsyncConnection,
    user: NamedReference<'static, u64>,
    password: SensitiveString,
) -> Result<()> {
    let id = users::load_async::<User>(admin, user).await?.header.id;
    let hash = accounts.auth.passwords.hash(password)?.recv_async().await;
    let hash = hash.map_err(|_| Error::TooManyLogins)??;
    let own = accounts
        .session
        .as_ref()
        .filter(|session| session.proof().is_password_of(id));
    loop {
        let mut user = users::load_async::<User>(admin, NamedReference::Key(id)).await?;
        if let Some(session) = own {
            // The old password must not undo a reset that has committed during the hashing.
            if !session.proof().matches_password(&user.contents) {
                return Err(core::Error::InvalidCredentials.into());
            }
            session.set_proof(Proof::of_password(id, &user.contents, Some(hash.as_str())));
        }
        staff::check_memberships(id, &user.contents)?;
        user.contents.argon_hash = Some(hash.clone());
        match user.update_async(admin).await {
            Err(DocumentConflict(..) | core::Error::DocumentNotFound(..)) => {}
            updated => break updated?,
        }
    }
    accounts.auth.passwords.limiter.reset(Account::User(id));
    Ok(())
}

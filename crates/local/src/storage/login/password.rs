//! Proving a user by its password.

use super::Login;
use crate::storage::Proof;
use crate::sync::lock;
use crate::{Error, Storage};
use bonsaidb_core as core;
use bonsaidb_core::connection::{
    AuthenticationMethod, HasSession, Identity, SessionAuthentication,
};
use bonsaidb_core::permissions::bonsai::ServerAction;
use bonsaidb_core::permissions::bonsai::user_resource_name;
use bonsaidb_core::schema::SerializedCollection;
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

use crate::passwords::{Account, Checked, Passwords};

/// The group of those who may do everything.
const ADMINISTRATORS: &str = "administrators";
/// Among how many users one with a password is looked for.
const USERS_LOOKED_AT: u32 = 100;

pub(crate) struct PasswordLogin {
    user: Option<CollectionDocument<User>>,
    attempt: Attempt,
    pub(super) checked: Receiver<Result<Checked, Error>>,
}

/// An attempt that is under way. It has failed unless something else is said, also when the caller does not wait for it.
struct Attempt {
    passwords: Arc<Passwords>,
    account: Account,
    address: Option<std::net::IpAddr>,
    has_succeeded: bool,
}

impl Drop for Attempt {
    fn drop(&mut self) {
        let attempts = &self.passwords.attempts;
        attempts.end(
            self.account,
            self.address,
            self.has_succeeded,
            Instant::now(),
        );
    }
}

impl Storage {
    /// How long a password may be.
    #[doc(hidden)] // for servers, which do not let longer ones wait
    pub const PASSWORD_BYTES_MAX: usize = 4_096;

    /// Has a password checked. What is missing, the user or its password, is not to be noticed: the work is
    /// the same.
    pub(super) fn begin_password(
        &self,
        user: &NamedReference<'_, u64>,
        password: SensitiveString,
    ) -> Result<Login, Error> {
        static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);
        let admin = self.internal_admin();
        let found = User::load(user, &admin)?;
        let id = found.as_ref().map_or(0, |user| user.header.id);
        let method = AuthenticationMethod::PasswordHash;
        self.check_on(
            &user_resource_name(id),
            user,
            ServerAction::Authenticate(method),
        )?;
        if password.len() > Self::PASSWORD_BYTES_MAX {
            return Err(core::Error::InvalidCredentials.into());
        }
        let account = match &found {
            Some(user) => Account::User(user.header.id),
            None => Account::Unknown(HASHER.hash_one(format!("{user:?}"))),
        };
        let passwords = &self.shared.passwords;
        let due = passwords
            .attempts
            .begin(account, self.client_address, Instant::now())?;
        let attempt = Attempt {
            passwords: Arc::clone(passwords),
            account,
            address: self.client_address,
            has_succeeded: false,
        };
        let own = found
            .as_ref()
            .and_then(|user| user.contents.argon_hash.clone());
        let is_real = own.is_some();
        // Without any in sight, a new hash is made.
        let hash = match own {
            None => {
                let users = User::all(&admin).limit(USERS_LOOKED_AT).query()?;
                let mut hashes = users
                    .into_iter()
                    .filter_map(|user| user.contents.argon_hash);
                hashes.next()
            }
            own => own,
        };
        Ok(Login::Password(PasswordLogin {
            user: found,
            attempt,
            checked: passwords.check(due, self.client_address, password, hash, is_real),
        }))
    }

    pub(super) fn finish_password(
        &self,
        mut login: PasswordLogin,
        checked: Checked,
    ) -> Result<Self, Error> {
        let denied = || core::Error::InvalidCredentials;
        let before = login
            .user
            .take()
            .filter(|_| checked.is_right)
            .ok_or_else(denied)?;
        // It may have been deleted, or have got another password, while this one was checked.
        let user = User::get(&before.header.id, &self.internal_admin())?;
        let is_same = |user: &CollectionDocument<User>| {
            user.contents.argon_hash == before.contents.argon_hash
        };
        let mut user = user.filter(is_same).ok_or_else(denied)?;
        login.attempt.has_succeeded = true;
        let identity = Identity::User {
            id: user.header.id,
            username: user.contents.username.clone(),
        };
        let renewed = checked.renewed.as_ref().map(|hash| &hash.0[..]);
        let proof = Proof::of_password(user.header.id, &user.contents, renewed);
        if let Some(hash) = checked.renewed {
            user.contents.argon_hash = Some(hash);
            // The next login tries again, if the user was changed meanwhile.
            if let Err(error) = user.update(&self.internal_admin()) {
                tracing::debug!(%error, "the hash of a password was not renewed");
            }
        }
        self.begin_session(SessionAuthentication::Identity(Arc::new(identity)), proof)
    }

    /// Creates the first user, who may do everything, and returns its id; or `None` if there are users already.
    ///
    /// It is a member of the group `administrators`, which is created with it. A handle that acts for a session
    /// cannot do this.
    ///
    /// ```
    /// # fn main() -> Result<(), bonsaidb_local::Error> {
    /// # let folder = tempfile::tempdir()?;
    /// use bonsaidb_core::connection::StorageConnection;
    /// use bonsaidb_local::Storage;
    /// use bonsaidb_local::config::{Builder, StorageConfiguration};
    ///
    /// let storage = Storage::open(StorageConfiguration::new(folder.path()))?;
    /// if storage.create_first_administrator("admin", "a long secret".into())?.is_some() {
    ///     println!("log in as `admin`, and change the password");
    /// }
    /// let admin = storage.authenticate_with_password("admin", "a long secret".into())?;
    /// admin.create_user("ana")?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// [`core::Error::PermissionDenied`](bonsaidb_core::Error) for a handle that acts for a session.
    pub fn create_first_administrator(
        &self,
        username: &str,
        password: SensitiveString,
    ) -> Result<Option<u64>, Error> {
        if self.session().is_some() {
            let create = BonsaiAction::Server(ServerAction::CreateUser);
            Permissions::default().check(bonsaidb_resource_name(), &create)?;
        }
        let admin = self.internal_admin();
        if User::all(&admin).limit(1).count()? > 0 {
            return Ok(None);
        }
        let hash = self.shared.passwords.hash(password)?.recv();
        let hash = hash.map_err(|_| Error::TooManyLogins)??;
        // One after the other: there is one process that has the storage open.
        let _creating = lock(&self.shared.passwords.creating);
        if User::all(&admin).limit(1).count()? > 0 {
            return Ok(None);
        }
        let everything = Statement::allow_all_for_any_resource;
        let group = PermissionGroup::entry(ADMINISTRATORS, &admin)
            .update_with(|group: &mut PermissionGroup| group.statements.push(everything()))
            .or_insert_with(|| {
                PermissionGroup::named(ADMINISTRATORS).with_group_ids([everything()])
            });
        let group = group.execute()?.ok_or(Error::InternalCommunication)?;
        let user = User {
            groups: vec![group.header.id],
            argon_hash: Some(hash),
            ..User::default_with_username(username)
        };
        Ok(Some(user.push_into(&admin)?.header.id))
    }

    /// Returns the same handle for a client at `address`, by which failed logins are counted. Sessions that it begins keep the address.
    #[doc(hidden)] // for servers
    pub fn for_address(&self, address: Option<std::net::IpAddr>) -> Self {
        Self {
            client_address: address,
            ..self.clone()
        }
    }

    /// Prepares for the first password, which takes seconds otherwise.
    #[doc(hidden)] // for servers that invite the first administrator
    pub fn prepare_passwords(&self) {
        self.shared.passwords.prepare();
    }

    /// Sets the password of a user. That ends the sessions which the former one has proven, except for this one.
    pub(in crate::storage) fn set_password(
        &self,
        user: &NamedReference<'_, u64>,
        password: SensitiveString,
    ) -> Result<(), Error> {
        let id = self.user_id(user)?;
        let hash = self.shared.passwords.hash(password)?.recv();
        let hash = hash.map_err(|_| Error::TooManyLogins)??;
        if let Some(session) = &self.session
            && session.proof().is_password_of(id)
            && let Some(user) = User::get(&id, &self.internal_admin())?
        {
            session.set_proof(Proof::of_password(id, &user.contents, Some(hash.as_str())));
        }
        self.modify_user(id, |user| user.argon_hash = Some(hash.clone()))?;
        self.shared.passwords.attempts.forget(Account::User(id));
        Ok(())
    }
}

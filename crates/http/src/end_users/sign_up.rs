//! Sign-up: an atomic commit across `_admin` and the application's database.
//!
//! 1. *Reserve* the name in `_admin`: insert a user without a password, and a record with the hash.
//! 2. Insert the profile. This is the commit point.
//! 3. *Activate* the user: move the hash to it.
//!
//! After an interruption, [recovery](super::recovery) does step 3 if the profile exists, and otherwise deletes the user.

use std::net::IpAddr;
use std::sync::Arc;

use bonsaidb_core::Error;
use bonsaidb_core::access::AccessAction;
use bonsaidb_core::admin::User;
use bonsaidb_core::connection::{
    AsyncLowLevelConnection, HasSchema, Identity, SensitiveString, Session, SessionAuthentication,
};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::expr::syntax::DisplayPath;
use bonsaidb_core::internal::request::Request;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::permissions::Permissions;
use bonsaidb_core::permissions::Statement;
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, EncryptionKeyAction,
};
use bonsaidb_core::schema::{
    Collection, Schematic, SerializedCollection, SerializedView, ViewName,
};
use bonsaidb_core::transaction::Transaction;
use bonsaidb_local::StorageNonBlocking;
use bonsaidb_local::internal::{Credentials, END_USER_IDS, staff_async};
use bonsaidb_server::internal::lock;
use tokio::sync::oneshot;

use super::account::Account;
use super::policy::{check_email, check_name, is_reserved, skeleton};
use super::rate_limits::Counter;
use super::record::{BySkeleton, EndUser, State, from_now, now};
use super::{EndUsers, SignUpStep};
use crate::problem::{Problem, Result};

/// The number of staff accounts whose names are searched for lookalikes.
const STAFF_MAX: u32 = 1_000;

/// The input of a sign-up.
pub struct NewUser {
    pub username: String,
    pub password: SensitiveString,
    pub email: Option<String>,
    /// The profile as JSON.
    pub profile: Option<String>,
    /// The issuer and the subject of an account at a provider, which has verified the address.
    pub identity: Option<(String, String)>,
}

/// The entry of a sign-up in `EndUsers::running`, which keeps this node's recovery away from it.
struct Running(Arc<EndUsers>, u64);

impl Drop for Running {
    fn drop(&mut self) {
        lock(&self.0.running).remove(&self.1);
    }
}

impl EndUsers {
    /// Signs up a visitor. Returns the id, and whether the user may log in already.
    pub(crate) async fn sign_up(
        self: &Arc<Self>,
        address: Option<IpAddr>,
        mut new: NewUser,
    ) -> Result<(u64, bool)> {
        let settings = &self.settings;
        self.check_mailer()?;
        // A form sends an empty text for an optional field.
        new.email.take_if(|email| email.is_empty());
        if settings.requires_verification && new.email.is_none() {
            return Err(Error::refused("email", "is required").into());
        }
        self.admit_address(
            Counter::NameChecks,
            address,
            settings.per_address_hourly.saturating_mul(10),
        )?;
        let profile = self.check(&new).await?;
        self.admit_address(Counter::SignUps, address, settings.per_address_hourly)?;
        self.admit(Counter::SignUps, (), settings.total_hourly)?;
        let created = self.commit(new, profile).await;
        // A failure counts only for its address, so that it costs other visitors nothing.
        let id = created.inspect_err(|_| self.refund(Counter::SignUps, ()))?;
        Ok((id, !settings.requires_verification))
    }

    /// Creates an end user for the program, without rate limits.
    pub(crate) async fn create(self: &Arc<Self>, new: NewUser) -> Result<u64> {
        let profile = self.check(&new).await?;
        self.commit(new, profile).await
    }

    /// Makes the checks that need no hash and no write. Returns the encoded profile.
    async fn check(&self, new: &NewUser) -> Result<Option<Vec<u8>>> {
        check_name(&new.username)?;
        self.check_password("password", &new.password, &new.username)?;
        new.email.as_deref().map_or(Ok(()), check_email)?;
        self.check_capacity(1).await?;
        let key = skeleton(&new.username);
        let staff = staff_async(&self.admin, STAFF_MAX).await?;
        if is_reserved(&key)
            || staff
                .iter()
                .any(|user| skeleton(&user.contents.username) == key)
            || BySkeleton::entries_async(&self.admin)
                .with_key(&key)
                .reduce()
                .await?
                > 0
        {
            return Err(name_taken(&new.username));
        }
        let refused = |reason: &str| Problem::from(Error::refused("profile", reason));
        let Some((_, collection)) = self.profiles().await? else {
            return new.profile.as_ref().map_or(Ok(None), |_| {
                Err(refused("this application has no profiles"))
            });
        };
        let json = new.profile.as_deref().unwrap_or("{}");
        let profile = collection
            .read(json.as_bytes())
            .map_err(|problem| refused(&problem.detail))?;
        match profile.ignored.first() {
            Some(field) => Err(refused(&format!("has no field `{field}`"))),
            None => Ok(Some(profile.contents)),
        }
    }

    async fn check_capacity(&self, additional: u64) -> Result<()> {
        if BySkeleton::entries_async(&self.admin).reduce().await? + additional
            > self.settings.users_max
        {
            return Err(Problem::new(
                403,
                "sign-up-closed",
                "this application accepts no more users",
            ));
        }
        Ok(())
    }

    async fn commit(self: &Arc<Self>, new: NewUser, profile: Option<Vec<u8>>) -> Result<u64> {
        let hash = self.hash(new.password).await?;
        let random = getrandom::u64().map_err(Error::no_entropy)?;
        let id = END_USER_IDS.start + random % (END_USER_IDS.end - END_USER_IDS.start);
        let record = EndUser {
            user: Some(id),
            state: State::Reserved {
                node: self.server.node_id(),
            },
            name: new.username,
            created_at: now(),
            withheld_hash: Some(hash),
            verified_email: new.email.clone().filter(|_| new.identity.is_some()),
            claimed_email: new.email.filter(|_| new.identity.is_none()),
            email_issuer: new.identity.as_ref().map(|(issuer, _)| issuer.clone()),
            identities: Vec::from_iter(new.identity),
            ..EndUser::default()
        };
        lock(&self.running).insert(id);
        let running = Running(Arc::clone(self), id);
        let task = self.spawn(async move { running.0.run_steps(id, record, profile).await });
        task.await
            .ok()
            .flatten()
            .ok_or_else(interrupted)?
            .map(|()| id)
    }

    async fn run_steps(
        self: &Arc<Self>,
        id: u64,
        record: EndUser,
        profile: Option<Vec<u8>>,
    ) -> Result<()> {
        self.reserve(id, &record).await?;
        self.breakpoint(SignUpStep::Reserved).await;
        if let Err(problem) = self.store_profile(id, record.name, profile).await {
            // After any other error the profile may exist, and recovery decides.
            if problem.status < 500
                && let Some(account) = Account::get(id, &self.admin).await?
            {
                account.discard(&self.admin).await?;
            }
            return Err(problem);
        }
        self.breakpoint(SignUpStep::ProfileStored).await;
        // The recovery of another node may have decided meanwhile.
        loop {
            let Some(account) = Account::get(id, &self.admin).await? else {
                self.delete_profile(id).await?;
                return Err(interrupted());
            };
            match self.complete(account).await {
                Err(Error::DocumentConflict(..) | Error::DocumentNotFound(..)) => {}
                completed => break completed?,
            }
        }
        self.breakpoint(SignUpStep::Activated).await;
        Ok(())
    }

    async fn reserve(&self, id: u64, record: &EndUser) -> Result<()> {
        let user = User::default_with_username(&record.name);
        let mut transaction = Transaction::new();
        user.insert_in_transaction(&id, &mut transaction)?;
        record.insert_in_transaction(&id, &mut transaction)?;
        // Later staff accounts get their ids from the counter.
        let counter = DocumentId::from_u64(END_USER_IDS.end);
        let write = Write {
            id_counters: vec![(User::collection_name(), counter)],
            ..transaction.into()
        };
        match self.admin.execute_request(Request::Write(write)).await {
            Err(Error::UniqueKeyViolation { .. }) => Err(name_taken(&record.name)),
            applied => Ok(applied.map(drop)?),
        }
    }

    /// Inserts the profile as its user, who is exempt from the `create` rule but is no operator.
    async fn store_profile(
        &self,
        id: u64,
        username: String,
        profile: Option<Vec<u8>>,
    ) -> Result<()> {
        self.check_capacity(0).await?; // Concurrent sign-ups have all passed the first check.
        let Some((collection, contents)) = self.settings.profile.clone().zip(profile) else {
            return Ok(());
        };
        let storage = &self.server.storage;
        let insert = BonsaiAction::Database(DatabaseAction::Document(DocumentAction::Insert));
        let own = Permissions::from(
            Statement::for_any()
                .allowing(&insert)
                .allowing(&EncryptionKeyAction::Encrypt)
                .allowing(&AccessAction::CreateProfile),
        );
        let as_user = storage.assume_session(Session {
            id: None,
            authentication: SessionAuthentication::Identity(Arc::new(Identity::User {
                id,
                username,
            })),
            permissions: Permissions::merged([
                &own,
                Credentials(storage).authenticated_permissions(),
            ]),
        })?;
        let database = as_user.database_by_name(&self.database).await?;
        let transaction = Transaction::insert(collection, Some(DocumentId::from_u64(id)), contents);
        match transaction.apply_async(&database).await {
            Err(Error::UniqueKeyViolation { view, .. }) => {
                Err(value_taken(database.schematic(), &view))
            }
            applied => Ok(applied.map(drop)?),
        }
    }

    /// Does the last step, unless it is done, and sends the link that verifies the address.
    pub(super) async fn complete(self: &Arc<Self>, mut account: Account) -> Result<(), Error> {
        let record = &mut account.record.contents;
        if record.is_signed_up() {
            return Ok(());
        }
        if self.settings.requires_verification && record.claimed_email.is_some() {
            record.state = State::Unverified;
            record.initial_documents = self.documents_of(account.record.header.id).await?;
            record.due_at = Some(from_now(self.settings.verification_lifetime));
        } else {
            account.activate();
        }
        self.save_and_verify(account).await
    }

    async fn breakpoint(&self, step: SignUpStep) {
        if let Some(breakpoints) = &self.settings.breakpoints {
            let (resume, resumed) = oneshot::channel();
            drop(breakpoints.send((step, resume)));
            let _ = resumed.await; // Dropping the sender resumes too.
        }
    }
}

fn name_taken(name: &str) -> Problem {
    let detail = format!("the name `{name}` is taken, or looks like one that is: choose another");
    Problem {
        field: Some("username".into()),
        ..Problem::new(409, "name-taken", detail)
    }
}

/// Describes a unique violation by the last field of its index. A hand-written view has no fields.
fn value_taken(schematic: &Schematic, view: &ViewName) -> Problem {
    let view = schematic.view_by_name(view).ok();
    let column = view.and_then(|view| view.index_definition()?.columns.last());
    let field = column.map_or("profile".to_owned(), |column| {
        DisplayPath(&column.path).to_string()
    });
    let detail = format!("this `{field}` is taken: choose another");
    Problem {
        field: Some(field.into()),
        ..Problem::new(409, "unique-key-violation", detail)
    }
}

fn interrupted() -> Problem {
    Error::unavailable("the sign-up was interrupted: try to log in, and otherwise sign up again")
        .into()
}

//! [`Actor`]: the part of a session that rules and validators see. It travels with a request to shards and to other nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_core::connection::{Identity, Session, SessionAuthentication};
use bonsaidb_core::permissions::bonsai::database_resource_name;
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::transaction::Operation;
use bonsaidb_core::{Error, Result, access};
use serde::{Deserialize, Serialize};

use super::Membership;

/// The session on whose behalf a request runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Actor {
    /// `None` for an anonymous session.
    pub identity: Option<Arc<Identity>>,
    /// Whether it bypasses the rules. Validators still run.
    pub is_operator: bool,
    /// Whether it is a sign-up, which inserts its profile without a `create` grant.
    pub creates_profile: bool,
    /// Whether it is a form, which inserts the attachments of its document.
    pub attaches: bool,
    /// Set if it has limits.
    pub quota: Option<crate::usage::Quota>,
    /// In a sharded database, the memberships of the user in each membership collection.
    pub memberships: Option<Arc<BTreeMap<CollectionName, Vec<Membership>>>>,
    /// In a forwarded request, the collections that have rules on the node that authorized it.
    ruled: Vec<CollectionName>,
    /// Likewise, those with validators.
    validated: Vec<CollectionName>,
}

impl Actor {
    /// The most executions of a read during which the user's memberships change.
    pub const READ_ATTEMPTS_MAX: usize = 8;

    /// Returns the error after that many.
    pub fn unstable_memberships() -> Error {
        Error::limit_exceeded(
            "the memberships of the user have changed during each attempt of this read: try again",
        )
    }

    /// Returns the actor of a session in a database, under the rules.
    pub fn of(session: &Session, database: &str) -> Self {
        let has = |action| {
            session.id.is_none() && session.allowed_to(database_resource_name(database), &action)
        };
        Self {
            identity: if let SessionAuthentication::Identity(identity) = &session.authentication {
                Some(Arc::clone(identity))
            } else {
                None
            },
            is_operator: false,
            creates_profile: has(access::AccessAction::CreateProfile),
            attaches: has(access::AccessAction::Attach),
            memberships: None,
            quota: None,
            ruled: Vec::new(),
            validated: Vec::new(),
        }
    }

    /// Lets the actor bypass the rules.
    #[must_use]
    pub fn into_operator(self) -> Self {
        Self {
            is_operator: true,
            ..self
        }
    }

    /// Returns the id of the user. A role is no user.
    pub fn user(&self) -> Option<u64> {
        match self.identity.as_deref()? {
            Identity::User { id, .. } => Some(*id),
            _ => None,
        }
    }

    /// Prepares the actor for another node, which may run an older program.
    #[must_use]
    pub fn for_peer(mut self, schematic: &Schematic) -> Self {
        let ruled = schematic
            .collections()
            .filter(|name| !self.is_operator && schematic.rules(name).is_some());
        self.ruled = ruled.cloned().collect();
        self.validated = schematic
            .collections()
            .filter(|name| schematic.validators(name).is_some())
            .cloned()
            .collect();
        self
    }

    /// Fails if the sender relies on rules that this program lacks, or on validators for these operations.
    pub fn check_program(&self, schematic: &Schematic, operations: &[Operation]) -> Result<()> {
        let open = self
            .ruled
            .iter()
            .filter(|name| schematic.rules(name).is_none() && schematic.collection(name).is_ok());
        let unvalidated = self.validated.iter().filter(|name| {
            schematic.validators(name).is_none()
                && operations.iter().any(|one| one.collection == **name)
        });
        let Some(name) = open.chain(unvalidated).next() else {
            return Ok(());
        };
        Err(Error::unsupported(format!(
            "the node that executes this request lacks the access rules or validators of \
             `{name}`: update its program"
        )))
    }
}

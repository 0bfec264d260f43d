//! The transaction as a validator sees it.

use bonsaidb_core::connection::Identity;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::typed::WriteHost;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_core::transaction::{Command, Operation};
use bonsaidb_core::{Error, Result};
use bonsaidb_store::Plan;

use super::Checks;

/// The context of one call of a validator.
pub(super) struct Host<'h, 'a, 'p> {
    pub checks: &'h mut Checks<'a>,
    pub plan: &'h mut Plan<'p>,
    pub id: &'h DocumentId,
}

impl Host<'_, '_, '_> {
    fn refuse_shards(&self) -> Result<()> {
        match self.checks.writer.context.options.id_filter {
            None => Ok(()),
            Some(_) => Err(Error::unsupported(
                "a validator in a sharded database cannot read or write other documents, which \
                 may be on other shards",
            )),
        }
    }
}

impl WriteHost for Host<'_, '_, '_> {
    fn identity(&self) -> Option<&Identity> {
        self.checks.rights.actor.identity.as_deref()
    }

    fn is_operator(&self) -> bool {
        self.checks.rights.actor.is_operator
    }

    fn id(&self) -> &DocumentId {
        self.id
    }

    fn get(
        &mut self,
        collection: &CollectionName,
        id: &DocumentId,
        is_unrestricted: bool,
    ) -> Result<Option<OwnedDocument>> {
        self.refuse_shards()?;
        let read = if is_unrestricted {
            Checks::read
        } else {
            Checks::read_visible
        };
        Ok(read(self.checks, self.plan, collection, id)?)
    }

    fn membership(
        &mut self,
        members: &CollectionName,
        user: u64,
        scope: &[u8],
    ) -> Result<Option<OwnedDocument>> {
        self.refuse_shards()?;
        let rights = &self.checks.rights;
        let index = rights.index(members)?;
        if !self.is_operator()
            && !rights.has_membership(self.plan, members, scope.to_vec(), &|_| true)?
        {
            return Ok(None);
        }
        index.guard(self.plan, user)?;
        let found = index.read(self.plan, user, Some(scope))?;
        found
            .first()
            .map_or(Ok(None), |first| self.get(members, &first.id, true))
    }

    fn apply(&mut self, operation: Operation) -> Result<()> {
        self.refuse_shards()?;
        let is_of_one_document = matches!(operation.command, Command::Insert { .. })
            || operation.document_id().is_some();
        if !is_of_one_document {
            return Err(Error::unsupported(
                "a validator can only add operations on one document each",
            ));
        }
        if matches!(operation.command, Command::Upsert(_)) {
            return Err(Error::unsupported(
                "a validator cannot add an upsert: get the document, and then write it",
            ));
        }
        if let Command::Insert { contents, .. }
        | Command::Overwrite { contents, .. }
        | Command::Save {
            contents,
            revision: None,
            ..
        } = &operation.command
        {
            let id = operation.document_id().map_or(&[][..], |id| id);
            self.checks
                .check_membership_limit(self.plan, &operation.collection, (id, contents))?;
        }
        self.checks.follow_ups.push(operation);
        Ok(())
    }
}

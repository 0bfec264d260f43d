//! The refusal of grants whose fields a newer release has renamed. This program would decide by their defaults.

use bonsaidb_core::internal::catalog::rules::{Grant, Rules};
use bonsaidb_core::internal::expr::syntax::{Filter, Segment, Test};
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Read;

use super::Rights;
use crate::Result;
use crate::callers::{Caller, TypeCheck};

impl Rights<'_> {
    /// Fails if this program may miss the stored values of a field that these grants or their memberships read.
    pub(super) fn check_fields(
        &self,
        reader: &dyn Read,
        (name, rules): (&CollectionName, &Rules),
        grants: &[Grant],
    ) -> Result<()> {
        let address = grants.as_ptr().addr();
        if TypeCheck::new(self.context, None).is_none() || self.checked.borrow().contains(&address)
        {
            return Ok(());
        }
        let caller = Caller::new(self.context, None, name, reader)?;
        if let Some(field) = rules.anchor() {
            check_name(&caller, field.column.path())?;
        }
        for grant in grants {
            for column in grant.when.iter().map(|one| &one.0).chain(grant.user()) {
                check_name(&caller, column.path())?;
            }
        }
        if let Some(members) = &rules.members {
            let caller = Caller::new(self.context, None, members, reader)?;
            for column in &self.index(members)?.definition.columns {
                check_name(&caller, &column.path)?;
            }
        }
        self.checked.borrow_mut().push(address);
        Ok(())
    }
}

/// Checks only the path. A changed variant makes single documents unreadable, and must not refuse the others.
fn check_name(caller: &Caller, path: &[Segment]) -> Result<()> {
    caller.check_filter(&Filter::Field(path.to_vec(), Test::IsMissing))
}

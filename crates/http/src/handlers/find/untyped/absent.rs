//! The check for documents that lack a field. Their type may give it a default, which is not stored.

use bonsaidb_core::Error;
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Segment, Test};

use super::CollectionQuery;
use super::operand::Operand;
use crate::handlers::{Problem, Result};

impl CollectionQuery {
    /// Returns a warning with the number of such documents, which takes a scan. Fails for a write that would select one.
    pub(super) async fn check_absent(
        &self,
        operand: &Operand,
        is_write: bool,
    ) -> Result<Option<String>> {
        let ([.., Segment::Name(_)], false) = (&*operand.path, operand.expects_absence) else {
            return Ok(None);
        };
        // Below a stored `None`, the field is absent for the type as well.
        let test = |length: usize, test| Filter::Field(operand.path[..length].to_vec(), test);
        let mut absent = vec![test(operand.path.len(), Test::IsMissing)];
        absent.extend((1..operand.path.len()).map(|length| {
            test(length, Test::IsMissing)
                | test(length, Test::Compare(Comparison::NotEqual, Literal::Null))
        }));
        let absent = operand.in_lists(Filter::And(absent));

        let query = self.probe_query(id_conditions(&self.query.filter) & absent.clone());
        let finding = match self.count_of(query).await {
            Ok(0) => return Ok(None),
            Ok(count) => format!("is absent from {count} of the documents"),
            Err(Error::LimitExceeded(_) | Error::PermissionDenied(_)) => {
                "may be absent from documents that this request may not count".to_owned()
            }
            Err(error) => return Err(error.into()),
        };
        let doubt = format!(
            "{operand} {finding}, and counts as `null` there, although their type may have a \
             default"
        );
        if is_write
            && self
                .first(self.query.filter.clone() & absent)
                .await?
                .is_some()
        {
            return Err(Problem::invalid(format!(
                "{doubt}: include or exclude them with `is_missing()`"
            )));
        }
        Ok(Some(doubt))
    }
}

/// Returns the conjuncts that test the id, so that a query of a few ids causes no scan.
fn id_conditions(filter: &Filter) -> Filter {
    match filter {
        Filter::And(all) => Filter::And(all.iter().map(id_conditions).collect()),
        Filter::Field(path, _) if *path == [Segment::Id] => filter.clone(),
        _ => Filter::TRUE,
    }
}

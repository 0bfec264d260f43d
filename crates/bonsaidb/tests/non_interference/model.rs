//! The model: all documents as an operator lists them, and the rules of the schema, written out by hand.

use std::collections::{BTreeMap, BTreeSet};

use bonsaidb::core::connection::Sort;
use bonsaidb::core::document::OwnedDocument;
use bonsaidb::core::internal::expr::syntax::Filter;
use bonsaidb::core::internal::request::page::{Page, Selection};
use bonsaidb::core::internal::request::{Request, Service};
use bonsaidb::core::serialization;
use serde::Deserialize;

use super::schema::{Kind, Role};

pub struct Model {
    pub user: u64,
    pub kinds: &'static [Kind],
    pub rows: BTreeMap<(Kind, u64), Row>,
}

#[derive(Debug)]
pub struct Row {
    pub document: OwnedDocument,
    pub scope: u64,
    pub user: u64,
    role: Role,
}

#[derive(Deserialize)]
#[serde(default)]
struct Fields {
    team: u64,
    user: u64,
    role: Role,
}

impl Default for Fields {
    fn default() -> Self {
        Self {
            team: 0,
            user: 0,
            role: Role::Guest,
        }
    }
}

impl Model {
    pub fn read(operator: &dyn Service, user: u64, kinds: &'static [Kind]) -> Self {
        let mut rows = BTreeMap::new();
        for &kind in kinds {
            let page = Page::try_from(operator.call(list(kind)).unwrap()).unwrap();
            for document in page.documents {
                let id = document.header.id.deserialize().unwrap();
                let Fields { team, user, role } =
                    serialization::from_slice(&document.contents).unwrap();
                let scope = if kind.scope() == "team" { team } else { id };
                rows.insert(
                    (kind, id),
                    Row {
                        document,
                        scope,
                        user,
                        role,
                    },
                );
            }
        }
        Self { user, kinds, rows }
    }

    pub fn of(&self, kind: Kind) -> impl Iterator<Item = (u64, &Row)> {
        self.rows
            .range((kind, 0)..=(kind, u64::MAX))
            .map(|((_, id), row)| (*id, row))
    }

    fn memberships(&self) -> impl Iterator<Item = &Row> {
        self.of(Kind::Member)
            .map(|(_, row)| row)
            .filter(|row| row.user == self.user)
    }

    pub fn teams(&self) -> BTreeSet<u64> {
        self.memberships().map(|row| row.scope).collect()
    }

    pub fn may_read(&self, kind: Kind, scope: u64) -> bool {
        match kind {
            Kind::Notice => true,
            Kind::Profile => scope == self.user,
            _ => self.memberships().any(|row| row.scope == scope),
        }
    }

    pub fn may_write(&self, kind: Kind, scope: u64) -> bool {
        match kind {
            Kind::Notice => false,
            Kind::Profile | Kind::Comment => self.may_read(kind, scope),
            Kind::Issue if self.has_role(scope, Role::Editor) => true,
            _ => self.has_role(scope, Role::Owner),
        }
    }

    pub fn may_delete(&self, kind: Kind, row: &Row) -> bool {
        match kind {
            Kind::Issue | Kind::Member if row.user == self.user => self.may_read(kind, row.scope),
            Kind::Issue => self.has_role(row.scope, Role::Owner),
            _ => self.may_write(kind, row.scope),
        }
    }

    fn has_role(&self, team: u64, role: Role) -> bool {
        self.memberships()
            .any(|row| row.scope == team && row.role == role)
    }

    pub fn visible(&self, kind: Kind) -> Vec<&OwnedDocument> {
        let rows = self
            .of(kind)
            .filter(|(_, row)| self.may_read(kind, row.scope));
        rows.map(|(_, row)| &row.document).collect()
    }

    /// Returns the filter with which an operator sees what the user does.
    pub fn filter(&self, kind: Kind) -> Filter {
        let scopes = match kind {
            Kind::Notice => return Filter::TRUE,
            Kind::Profile => vec![self.user],
            _ => self.teams().into_iter().collect(),
        };
        format!("{} in {scopes:?}", kind.scope()).parse().unwrap()
    }

    /// Returns a document that differs in `after`, although the user may not change it so. Of several operations, one may
    /// give the right for the next, within the user's teams.
    pub fn forbidden_change(&self, after: &Self, is_one_operation: bool) -> Option<(Kind, u64)> {
        self.rows
            .keys()
            .chain(after.rows.keys())
            .copied()
            .find(
                |key @ &(kind, _)| !match (self.rows.get(key), after.rows.get(key)) {
                    (Some(old), Some(new)) if old.document.header == new.document.header => true,
                    (Some(old), Some(new)) if is_one_operation => {
                        old.scope == new.scope && self.may_write(kind, old.scope)
                    }
                    (Some(old), None) if is_one_operation => self.may_delete(kind, old),
                    (old, new) => {
                        old.is_none_or(|old| {
                            self.may_write(kind, old.scope) || self.may_delete(kind, old)
                        }) && new.is_none_or(|new| self.may_write(kind, new.scope))
                    }
                },
            )
    }
}

pub fn list(kind: Kind) -> Request {
    Request::Select(Selection::documents(
        &kind.name(),
        (..).into(),
        Sort::Ascending,
        None,
        true,
    ))
}

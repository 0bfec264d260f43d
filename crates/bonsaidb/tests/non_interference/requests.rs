//! Random requests and commands of every variant. Each variant names its successor in a cycle, so a new one must be added here.

#![deny(clippy::wildcard_enum_match_arm)]

use bonsaidb::core::arc_bytes::serde::Bytes;
use bonsaidb::core::document::{DocumentId, Header, OwnedDocument, Revision};
use bonsaidb::core::internal::expr::syntax::{Edit, Filter, Literal, Relation, Update, UpdateStep};
use bonsaidb::core::internal::request::change::{ChangeRequest, Subject};
use bonsaidb::core::internal::request::migration::MigrationStep;
use bonsaidb::core::internal::request::page::Selection;
use bonsaidb::core::internal::request::query::include::Include;
use bonsaidb::core::internal::request::query::{GroupLevel, Projection};
use bonsaidb::core::internal::request::write::reads::{
    Attempt, AttemptId, ClosureRead, Output, OwnWrite, QueryRead, Read, Reads,
};
use bonsaidb::core::internal::request::write::{
    Modification, Mutation, Target, UpsertCommand, Write,
};
use bonsaidb::core::internal::request::{CompactionTarget, Request};
use bonsaidb::core::keyvalue::{KeyRange, KeyTransaction};
use bonsaidb::core::transaction::{Command, Operation, Transaction};

use super::generate::{Generator, IDS};
use super::schema::Kind;

impl Generator<'_> {
    pub fn request_after(&mut self, previous: &Request) -> Request {
        use Request as R;
        let kind = self.kind();
        let (name, mut query) = (kind.name(), Box::new(self.query(kind)));
        let key = "key".to_owned();
        match previous {
            R::PinSearch(..) => R::Migrate(Box::new(MigrationStep::first(name, 1))),
            R::Migrate(_) => R::Write(self.write()),
            R::Write(_) if self.chance(75) => R::Write(self.write()),
            R::Write(_) => R::ClosureRead(Box::new(ClosureRead {
                attempt: match self.below(8) {
                    0 => Attempt::Continue(AttemptId::default(), 1),
                    1 | 2 => Attempt::BeginReadOnly,
                    _ => Attempt::Begin(None),
                },
                ..ClosureRead::first(self.read(kind))
            })),
            R::ClosureRead(_) => R::GetKey(None, key),
            R::GetKey(..) => R::Publish(vec![vec![1]], Bytes::default()),
            R::Publish(..) => R::Get(name, self.id(kind)),
            R::Get(..) => R::GetMultiple(name, self.ids(kind)),
            R::GetMultiple(..) => R::Select(self.selection(kind)),
            R::Select(Selection::Find {
                projection: Projection::Including(..),
                ..
            }) => R::IdCounter(name),
            R::Select(_) => R::Reduce(self.view_query(), GroupLevel::None),
            R::Reduce(_, GroupLevel::None) => R::Reduce(self.view_query(), GroupLevel::Key),
            R::Reduce(_, GroupLevel::Key) => {
                let level = GroupLevel::FirstFields(self.pick(&[0, 1, 2]));
                R::Reduce(self.view_query(), level)
            }
            R::Reduce(_, GroupLevel::FirstFields(_)) => R::ListKeys(KeyRange::default()),
            R::ListKeys(_) => R::KeyExpiration(None, key),
            R::KeyExpiration(..) => ChangeRequest::new(Subject::Database).into(),
            R::Change(change) => match &change.subject {
                Subject::Database => {
                    let collection = self.pick(&[None, Some(name), Some(Kind::Notice.name())]);
                    ChangeRequest::transactions(0, collection).into()
                }
                Subject::Transactions { .. } => watch(kind, query.filter),
                Subject::Documents(documents) => {
                    let target = self.pick(&[Kind::Issue, Kind::Notice]).name();
                    let includes = vec![Relation {
                        collection: target,
                        is_listed: self.chance(50),
                    }];
                    ChangeRequest::new(Subject::Including(documents.clone(), includes)).into()
                }
                Subject::Including(..) => ChangeRequest::new(Subject::Keys).into(),
                Subject::Keys => R::CountShards,
            },
            R::CountShards if self.chance(10) => R::Compact(CompactionTarget::Collection(name)),
            R::CountShards | R::Compact(_) => R::Aggregate(query, self.aggregation(kind)),
            R::Aggregate(last, _) if !last.is_list => R::count(&name, &self.range(|g| g.id(kind))),
            R::Aggregate(..) => R::Explain(query, self.maybe(50, |g| g.aggregation(kind))),
            R::Explain(..) => {
                let (field, target) = self.pick(&[
                    ("issue", Kind::Issue),
                    ("issue", Kind::Issue),
                    ("team", Kind::Team),
                    ("votes", Kind::Profile),
                ]);
                let include = Include::Targets(vec![field.into()], target.name());
                R::Select(query.select(Projection::Including(Vec::new(), vec![include])))
            }
            R::IdCounter(_) => {
                query.search = Some(Box::new(self.search()));
                R::PinSearch(query, self.below(3))
            }
        }
    }

    fn write(&mut self) -> Write {
        let keys = KeyTransaction::new().delete("key");
        match self.below(5) {
            0 => keys.into(),
            1 => Write::delete_selected(self.view_query()),
            2 => Write {
                keys: Some(keys.into()),
                ..self.transaction()
            },
            _ => self.transaction(),
        }
    }

    /// Returns a write of documents, with any of the options.
    pub fn transaction(&mut self) -> Write {
        let mut operations = vec![self.operation()];
        operations.extend(self.maybe(20, Self::operation));
        let kind = self.kind();
        let is_modification = matches!(operations[0].command, Command::Modify(_));
        Write {
            reads: self.maybe(10, |_| {
                Box::new(Reads::Attempt(
                    kind.name(),
                    AttemptId::default(),
                    Vec::new(),
                ))
            }),
            id_counters: Vec::from_iter(self.maybe(5, |g| (kind.name(), g.id(kind)))),
            unchecked_references: Vec::from_iter(self.maybe(5, |_| kind.name())),
            dry_run: is_modification && self.chance(20),
            ..Transaction { operations }.into()
        }
    }

    pub fn operation(&mut self) -> Operation {
        let kind = self.kind();
        let mut command = Command::Modify(Box::new(self.modification(kind)));
        for _ in 0..self.below(20) {
            command = self.command_after(&command, kind);
        }
        Operation {
            collection: kind.name(),
            command,
        }
    }

    fn command_after(&mut self, previous: &Command, kind: Kind) -> Command {
        use Command as C;
        // An id that the writer chooses must reveal whether it is taken, so it is never that of noise.
        let chosen = DocumentId::from_u64(self.number(kind) & !1);
        let OwnedDocument { header, contents } = self.document(kind);
        match previous {
            C::Modify(_) if self.chance(30) => C::Insert {
                id: Some(chosen),
                contents,
            },
            C::Insert { .. } => C::Update { header, contents },
            C::Update { .. } => C::Overwrite {
                id: chosen,
                contents,
            },
            C::Overwrite { .. } if self.chance(50) => C::Save {
                is_relayed: self.chance(50),
                id: header.id,
                revision: Some(header.revision),
                contents,
            },
            C::Overwrite { .. } => C::Save {
                is_relayed: self.chance(50),
                id: chosen,
                revision: None,
                contents,
            },
            C::Save { .. } => C::Delete { header },
            C::Delete { .. } => C::Check {
                id: header.id,
                revision: self.maybe(50, |_| header.revision),
            },
            C::Check { .. } => {
                // Only comments have a unique index.
                let is_by_key = self.chance(if kind == Kind::Comment { 70 } else { 5 });
                let fields: &[&str] = if is_by_key { &["team", "votes"] } else { &[] };
                C::Upsert(Box::new(UpsertCommand {
                    id: Some(chosen),
                    by: fields.iter().map(|name| vec![(*name).into()]).collect(),
                    contents,
                    replaces: self.chance(50),
                }))
            }
            C::Upsert(_) | C::Modify(_) => C::Modify(Box::new(self.modification(kind))),
        }
    }

    /// Returns new contents under any id. The revision is often the right one, even if the document is hidden.
    fn document(&mut self, kind: Kind) -> OwnedDocument {
        let id = self.number(kind);
        let known = self
            .model
            .rows
            .get(&(kind, id))
            .filter(|_| id.is_multiple_of(2) && self.chance(80));
        let team = known
            .filter(|_| self.chance(70))
            .map_or_else(|| self.team(), |row| row.scope);
        let (user, issue) = (self.model.user + self.below(2), self.below(IDS));
        let guessed = Header {
            id: DocumentId::from_u64(id),
            revision: Revision::new(b""),
        };
        OwnedDocument {
            header: known.map_or(guessed, |row| row.document.header.clone()),
            contents: if self.chance(3) {
                vec![1].into()
            } else {
                self.contents(kind, team, user, issue)
            },
        }
    }

    fn modification(&mut self, kind: Kind) -> Modification {
        let target = match self.below(4) {
            0 => Target::Id(self.id(kind)),
            1 => Target::Ids(self.ids(kind), self.filter(kind)),
            2 => Target::Ids(vec![self.id(kind)], self.filter(kind)),
            _ => Target::Query(self.query(kind)),
        };
        let edit = |field: &str, edit: fn(_) -> _, number: u64| {
            Mutation::Update(Update::field(
                vec![field.into()],
                edit(Literal::of(&number)),
            ))
        };
        let mutation = match self.below(6) {
            0 => Mutation::Delete,
            1 => edit("team", Edit::Set, self.team()),
            2 => edit("issue", Edit::Set, self.below(IDS)),
            // Its overflow tells the old value.
            3 => edit("votes", Edit::Decrement, self.below(8)),
            4 => edit("votes", Edit::Increment, self.below(2)),
            _ => Mutation::Update(Update {
                changes: vec![UpdateStep::MergePatch(r#"{"title": "sand"}"#.to_owned())],
            }),
        };
        let mut modification = Modification::new(target, mutation);
        modification.returning = self.chance(50);
        modification
    }

    pub fn read(&mut self, kind: Kind) -> Read {
        let output = match self.below(8) {
            0 => return Read::NewIds(kind.name(), 2),
            1..=3 => {
                let keys = self.ids(kind).into_iter().map(|id| (kind.name(), id));
                return Read::Documents(keys.collect());
            }
            4 | 5 => Output::Groups(self.aggregation(kind)),
            _ => Output::Rows(self.projection(kind)),
        };
        let writes = self.several(2, |g| {
            let document = g.document(kind);
            OwnWrite {
                new: g.maybe(60, |_| {
                    (document.header.revision, document.contents.clone())
                }),
                id: document.header.id,
                is_stored: g.chance(80),
            }
        });
        Read::Query(Box::new(QueryRead {
            query: self.query(kind),
            output,
            writes,
            joined_writes: Vec::new(),
        }))
    }
}

pub fn watch(kind: Kind, filter: Filter) -> Request {
    ChangeRequest::new(Subject::documents(kind.name(), filter)).into()
}

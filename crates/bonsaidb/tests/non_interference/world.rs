//! `World`: one database, the transcript of the user's answers, and the writes of an operator.

use std::time::SystemTime;

use bonsaidb::core::Error;
use bonsaidb::core::document::DocumentId;
use bonsaidb::core::internal::request::change::{Change, ChangeRequest, Subject};
use bonsaidb::core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb::core::internal::request::{Effect, Request, Response, Service};
use bonsaidb::core::serialization::to_vec;
use bonsaidb::core::transaction::Operation;
use bonsaidb_testkit::disk::Random;

use super::generate::{Generator, IDS, TEAMS};
use super::model::Model;
use super::normalize::{describe, describe_error};
use super::schema::{Issue, Kind, Seal};

pub struct World<'a> {
    pub operator: &'a dyn Service,
    pub user: &'a dyn Service,
    /// It may lack the latest noise.
    pub model: Model,
    /// The source of all that the worlds share.
    pub random: Random,
    /// The source of the data that the user must not notice. The quiet world has none.
    pub noise: Option<Random>,
    pub transcript: Vec<Exchange>,
}

pub struct Exchange {
    pub name: &'static str,
    pub request: String,
    pub answer: Result<String, String>,
}

impl World<'_> {
    pub fn generate(&mut self) -> Generator<'_> {
        Generator {
            random: &mut self.random,
            model: &self.model,
        }
    }

    /// Sends a request of the user, records the answer, and checks its writes against the model.
    pub fn call(&mut self, request: &Request) -> Result<Response, Error> {
        let may_write = matches!(request.effect(), Effect::Transaction | Effect::Write);
        if may_write && self.noise.is_some() {
            self.refresh();
        }
        let mut result = self.user.call(request.clone());
        // A page of the feed ends at a transaction id, so only all of them together are compared.
        if let (Request::Change(first), Ok(Response::Change(feed))) = (request, &mut result)
            && let Subject::Transactions { collection, .. } = &first.subject
        {
            loop {
                let rest = ChangeRequest::transactions(feed.position, collection.clone());
                let rest = Change::try_from(self.user.call(rest.into()).unwrap()).unwrap();
                if rest.position == feed.position {
                    break;
                }
                feed.position = rest.position;
                feed.executed.extend(rest.executed);
            }
        }
        self.record(request, result.as_ref().map(describe));
        if may_write {
            let before = self.refresh();
            assert_eq!(
                before.forbidden_change(&self.model, request.operations().len() < 2),
                None,
                "{request:?}"
            );
        }
        result
    }

    pub fn record(&mut self, request: &Request, answer: Result<String, &Error>) {
        self.transcript.push(Exchange {
            name: request.name(),
            request: format!("{request:?}"),
            answer: answer.map_err(describe_error),
        });
    }

    /// Reads the model again, and returns the former one.
    fn refresh(&mut self) -> Model {
        let model = Model::read(self.operator, self.model.user, self.model.kinds);
        std::mem::replace(&mut self.model, model)
    }

    /// Makes the same write in both worlds, in a team that the user may or may not be in.
    pub fn write_shared(&mut self, kind: Kind) {
        let mut g = self.generate();
        let (id, issue, mut team) = (g.number(kind) & !1, g.below(IDS) & !1, g.below(TEAMS) & !1);
        // A foreign key across teams, which only an operator can make, would let a deletion cascade there.
        let anchor = match kind {
            Kind::Issue => Some(id),
            Kind::Comment => Some(issue),
            _ => None,
        };
        if let Some(row) = anchor.and_then(|id| g.model.rows.get(&(Kind::Issue, id))) {
            team = row.scope;
        }
        let user = g.model.user + g.below(2);
        let contents = g.contents(kind, team, user, issue);
        let operation = if g.chance(10) {
            delete(kind, id)
        } else {
            Operation::overwrite(kind.name(), DocumentId::from_u64(id), contents)
        };
        if kind == Kind::Comment || (kind == Kind::Member && user == self.model.user) {
            self.remove_noise(team);
        }
        self.apply(operation);
        self.refresh();
    }

    /// Makes a team the same in both worlds, before the user joins it or a unique key is taken in it.
    fn remove_noise(&mut self, team: u64) {
        self.refresh();
        for (&(kind, id), row) in &self.model.rows {
            if id % 2 == 1 && row.scope == team {
                self.apply(delete(kind, id));
            }
        }
    }

    /// Changes and reads what the user may not see.
    pub fn make_noise(&mut self) {
        let Some(mut random) = self.noise.take() else {
            return;
        };
        let mut g = Generator {
            random: &mut random,
            model: &self.model,
        };
        let (own, user) = (self.model.teams(), self.model.user);
        let team = g.pick(
            &(0..TEAMS)
                .filter(|team| !own.contains(team))
                .collect::<Vec<_>>(),
        );
        let kind = Some(g.kind())
            .filter(|kind| *kind != Kind::Notice)
            .unwrap_or(Kind::Team);
        // Comments refer to half of the issues. The others may expire, and so be deleted at any time.
        let (id, lasting) = (g.number(kind) | 1, g.below(IDS / 4) * 4 + 1);
        let mut issue = g.issue(team | 1, user);
        let overwrite = |issue: &_| {
            Operation::overwrite(
                Kind::Issue.name(),
                DocumentId::from_u64(lasting + 2),
                to_vec(issue).unwrap(),
            )
        };
        match g.below(12) {
            0 => self.apply(delete(kind, id)),
            1 => drop(
                self.operator
                    .call(Request::Select(g.selection(Kind::Issue))),
            ),
            2 => {
                issue.until = Some(SystemTime::UNIX_EPOCH);
                self.apply(overwrite(&issue));
            }
            3 => {
                issue.seal = Seal::unique();
                self.apply(overwrite(&issue));
                issue.seal.make_unreadable();
            }
            _ => {
                let contents = g.contents(
                    kind,
                    team,
                    if kind == Kind::Member {
                        user + 2 + id
                    } else {
                        user
                    },
                    lasting,
                );
                self.apply(Operation::overwrite(
                    kind.name(),
                    DocumentId::from_u64(id),
                    contents,
                ));
            }
        }
        self.noise = Some(random);
    }

    /// Adds an expired document, which the next requests are likely to meet before it is deleted.
    pub fn make_expired(&mut self) {
        let Some(random) = &mut self.noise else {
            return;
        };
        let issue = Issue {
            until: Some(SystemTime::UNIX_EPOCH),
            ..Generator {
                random,
                model: &self.model,
            }
            .issue(1, 0)
        };
        self.apply(Operation::overwrite_serialized::<Issue, u64>(&3, &issue).unwrap());
    }

    /// Adds more unreadable documents than an error can name.
    pub fn make_many_unreadable(&mut self) {
        let Some(random) = &mut self.noise else {
            return;
        };
        let issue = Issue {
            seal: Seal::unique(),
            ..Generator {
                random,
                model: &self.model,
            }
            .issue(1, 0)
        };
        for id in (0..110).map(|number| IDS + 2 * number + 1) {
            self.apply(Operation::overwrite_serialized::<Issue, u64>(&id, &issue).unwrap());
        }
        issue.seal.make_unreadable();
    }

    fn apply(&self, operation: Operation) {
        use Error::{DocumentNotFound, ReferenceNotFound, UniqueKeyViolation};
        match self.operator.call(Request::write(operation)) {
            Ok(_)
            | Err(DocumentNotFound(..) | ReferenceNotFound(_) | UniqueKeyViolation { .. }) => {}
            Err(error) => panic!("a write of the operator has failed: {error:?}"),
        }
    }
}

pub fn delete(kind: Kind, id: u64) -> Operation {
    Operation::modify(
        kind.name(),
        Modification::new(Target::Id(DocumentId::from_u64(id)), Mutation::Delete),
    )
}

//! The steps of a random history: single requests, exchanges with noise in between, and comparisons with the model.

use bonsaidb::core::Error;
use bonsaidb::core::document::OwnedDocument;
use bonsaidb::core::internal::expr::syntax::Filter;
use bonsaidb::core::internal::request::change::Change;
use bonsaidb::core::internal::request::page::{Binding, Page};
use bonsaidb::core::internal::request::query::{Aggregate, GroupLevel, Projection, Query};
use bonsaidb::core::internal::request::write::Write;
use bonsaidb::core::internal::request::write::reads::{
    ClosureRead, Output, QueryRead, Read, ReadValue, Reads,
};
use bonsaidb::core::internal::request::{Request, Response, Service};
use bonsaidb::core::transaction::Operation;
use bonsaidb_testkit::seeds::effort;

use super::generate::Generator;
use super::model::list;
use super::normalize::describe_page;
use super::requests::watch;
use super::schema::{Issue, Kind};
use super::world::{World, delete};

impl World<'_> {
    pub fn run(&mut self) {
        for &kind in self.model.kinds {
            for _ in 0..if kind == Kind::Issue { 30 } else { 8 } {
                self.write_shared(kind);
                self.make_noise();
            }
        }
        let mut request = Request::CountShards;
        let steps = effort(100, 300);
        for step in 0..steps {
            if step == steps * 4 / 5 {
                self.make_many_unreadable();
            }
            self.make_noise();
            for _ in 0..4 {
                request = self.generate().request_after(&request);
                drop(self.call(&request));
            }
            let mut g = self.generate();
            let (kind, transaction) = (g.kind(), Request::Write(g.transaction()));
            match g.below(10) {
                0 => self.write_shared(Kind::Member),
                1 | 2 => self.write_shared(kind),
                3 => self.scan(kind),
                4 | 7 => self.run_closure(kind),
                5 => self.watch(kind),
                6 => self.compare_write(),
                _ => drop(self.call(&transaction)),
            }
            self.follow_tokens(kind);
            self.forge_view_token();
            self.measure_cost();
            self.compare_reads(kind);
            self.join();
        }
    }

    fn scan(&mut self, kind: Kind) {
        let selection = self.generate().selection(kind);
        let request = Request::Select(selection.clone());
        let result = self.user.scan(selection, 200).and_then(|mut pages| {
            while let Some(page) = pages.next_page()? {
                self.record(&request, Ok(describe_page(&page)));
                self.make_noise();
            }
            Ok(())
        });
        self.record(&request, result.as_ref().map(|()| String::new()));
    }

    /// Finds the least scan budget of a query, as an attacker would who wants to count hidden entries.
    fn measure_cost(&mut self) {
        let mut g = self.generate();
        let kind = g.pick(&[Kind::Member, Kind::Issue, Kind::Issue]);
        let (mut query, counts) = (g.query(kind), g.chance(50));
        query.pauses_at_budget = false;
        self.make_expired();
        for budget in 0..12 {
            query.scan_budget = Some(budget);
            let request = if counts {
                Request::Aggregate(Box::new(query.clone()), Aggregate::Count.into())
            } else {
                Request::Select(query.clone().select(Projection::Headers))
            };
            if !matches!(self.call(&request), Err(Error::LimitExceeded(_))) {
                break;
            }
        }
    }

    /// A token may outlast a membership.
    fn follow_tokens(&mut self, kind: Kind) {
        let mut g = self.generate();
        let (mut query, projection) = (g.query(kind), g.projection(kind));
        for _ in 0..3 {
            let Ok(Response::Page(page)) =
                self.call(&Request::Select(query.clone().select(projection.clone())))
            else {
                return;
            };
            let paused_at = page.paused_at.as_ref().map(|key| &key[..]);
            let Some(key) = paused_at.or(page.sort_keys.iter().last()) else {
                return;
            };
            query.after = page.token(key).to_string();
            match self.generate().below(10) {
                0 => self.write_shared(Kind::Member),
                1..=3 => self.make_noise(),
                _ => {}
            }
        }
    }

    /// A token may have any position, also one in the scope of another team.
    fn forge_view_token(&mut self) {
        let mut g = self.generate();
        let (mut query, position) = (g.view_query(), g.position());
        let (order, limit) = (query.order, query.limit);
        let pages = self
            .user
            .scan(query.clone().select(order, Some(0), false), 0);
        if let Ok(Some(page)) = pages.and_then(|mut pages| pages.next_page()) {
            query.after = page.token(&position.encode()).to_string();
            drop(self.call(&Request::Reduce(query.clone(), GroupLevel::None)));
            drop(self.call(&Request::Select(query.select(order, limit, true))));
        }
    }

    /// Sends queries with joins in one kind of request, and compares one with the model.
    fn join(&mut self) {
        let mut g = self.generate();
        let kind = g.pick(&[Kind::Issue, Kind::Issue, Kind::Notice, Kind::Comment]);
        let request = g.joined_request(kind);
        match request {
            Request::ClosureRead(read) => self.run_closure_with(kind, read.read),
            request => drop(self.call(&request)),
        }
        if self.model.kinds == Kind::ALL {
            super::joins::compare_targets(self.user, &self.model);
        }
    }

    /// Speaks the protocol of `transact`. Noise between the read and the commit must cause no conflict.
    fn run_closure(&mut self, kind: Kind) {
        let read = self.generate().read(kind);
        self.run_closure_with(kind, read);
    }

    fn run_closure_with(&mut self, kind: Kind, read: Read) {
        let Ok(Response::ClosureRead(result)) = self.call(&first_read(read)) else {
            return;
        };
        (0..4).for_each(|_| self.make_noise());
        if self.generate().chance(30) {
            self.write_shared(kind);
        }
        let commit = Write {
            reads: result
                .attempt
                .map(|id| Box::new(Reads::Attempt(kind.name(), id, Vec::new()))),
            operations: Vec::from_iter(self.generate().maybe(50, Generator::operation)),
            ..Write::default()
        };
        drop(self.call(&Request::Write(commit)));
    }

    fn watch(&mut self, kind: Kind) {
        let requests =
            [Filter::TRUE, self.generate().filter(kind)].map(|filter| watch(kind, filter));
        let user = self.user;
        let poll = || {
            requests.clone().map(|request| {
                Change::try_from(user.call(request).unwrap())
                    .unwrap()
                    .position
            })
        };
        let (before, visible) = (poll(), format!("{:?}", self.model.visible(kind)));
        (0..4).for_each(|_| self.make_noise());
        assert_eq!(poll(), before, "noise has woken {requests:?}");
        let written = self.generate().pick(&[kind, Kind::Member]);
        self.write_shared(written);
        let after = poll();
        assert!(
            after[0] != before[0] || visible == format!("{:?}", self.model.visible(kind)),
            "{kind:?} has changed unnoticed"
        );
        self.record(
            &requests[1],
            Ok(format!("{:?}", [0, 1].map(|at| after[at] == before[at]))),
        );
    }

    /// A valid write succeeds exactly if the model allows it.
    fn compare_write(&mut self) {
        let (kind, mut g) = (Kind::Issue, self.generate());
        let (id, model) = (g.number(kind) & !1, g.model);
        let (operation, is_allowed) = match model.rows.get(&(kind, id)) {
            Some(row) if g.chance(30) => (delete(kind, id), model.may_delete(kind, row)),
            row => {
                let (team, user) =
                    row.map_or_else(|| (g.team(), model.user), |row| (row.scope, row.user));
                let issue = Issue {
                    issue: None,
                    ..g.issue(team, user)
                };
                (
                    Operation::overwrite_serialized::<Issue, u64>(&id, &issue).unwrap(),
                    model.may_write(kind, team),
                )
            }
        };
        let request = Request::write(operation);
        let result = self.call(&request);
        assert_eq!(result.is_ok(), is_allowed, "{request:?}: {result:?}");
    }

    /// The user gets what the model shows, and what an operator gets with a filter on the scope.
    fn compare_reads(&mut self, kind: Kind) {
        let mut g = self.generate();
        let (id, mut query, aggregation) = (g.id(kind), g.query(kind), g.aggregation(kind));
        drop(self.call(&Request::Aggregate(
            Box::new(query.clone()),
            aggregation.clone(),
        )));
        let (visible, call) = (self.model.visible(kind), |request| {
            self.user.call(request).unwrap()
        });
        let listed = Page::try_from(call(list(kind))).unwrap().documents;
        assert_eq!(format!("{listed:?}"), format!("{visible:?}"));
        assert_eq!(
            call(Request::count(&kind.name(), &(..).into()))
                .into_count()
                .unwrap(),
            visible.len() as u64
        );
        let found =
            Option::<OwnedDocument>::try_from(call(Request::Get(kind.name(), id.clone()))).unwrap();
        assert_eq!(
            found.is_some(),
            visible.iter().any(|one| one.header.id == id)
        );
        // Shards have no closures.
        if self.model.kinds == Kind::ALL {
            let read = QueryRead {
                query: Query::new(kind.name()),
                output: Output::Rows(Projection::Documents),
                writes: Vec::new(),
                joined_writes: Vec::new(),
            };
            let response = call(first_read(Read::Query(Box::new(read))));
            let Response::ClosureRead(result) = response else {
                panic!("{response:?}")
            };
            assert!(
                matches!(result.found, ReadValue::Page(p) if p.documents.len() == visible.len())
            );
        }

        (query.scan_budget, query.require_index) = (None, false);
        query.search.take_if(|_| kind != Kind::Issue);
        let answers = |service: &dyn Service, query: Query| {
            let page = service
                .call(Request::Select(query.clone().select(Projection::Documents)))
                .unwrap();
            let groups = service
                .call(Request::Aggregate(Box::new(query), aggregation.clone()))
                .unwrap();
            // The operator's query has one more condition, and so other tokens.
            let mut page = Page::try_from(page).unwrap();
            page.binding = Binding::default();
            format!("{} {groups:?}", describe_page(&page))
        };
        // Noise has documents that fail an operator's query.
        if self.noise.is_none() {
            assert_eq!(
                answers(self.user, query.clone()),
                answers(self.operator, query.clone().and(self.model.filter(kind))),
                "{query:?}"
            );
        }
    }
}

fn first_read(read: Read) -> Request {
    Request::ClosureRead(Box::new(ClosureRead::first(read)))
}

//! The reads of a session that access rules bind. Each request is confined to the user's scopes, or refused.

// A new request must be classified here.
#![deny(clippy::wildcard_enum_match_arm)]

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use bonsaidb_core as core;
use bonsaidb_core::document::{DocumentId, OwnedDocument};
use bonsaidb_core::internal::expr::syntax::{Comparison, Filter, Literal, Segment, Test};
use bonsaidb_core::internal::request::change::{Change, ChangeRequest, Matching, Subject};
use bonsaidb_core::internal::request::page::{Binding, Page, Selection};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::internal::request::query::{FieldKeys, Query, Yields};
use bonsaidb_core::internal::request::{Request, Response};
use bonsaidb_core::permissions::bonsai::DocumentAction;
use bonsaidb_core::schema::CollectionName;
use bonsaidb_store::Snapshot;

use super::{Access, Policy};
use crate::changes::Topic;
use crate::limits::{Budget, PageCapacity};
use crate::query::scope::{Reach, all_of, confine, unknown_scope};
use crate::rules::{Actor, Rights, State, confine_view_query, parent_grants, unconfinable_view};
use crate::{Cursor, Error, Result};

pub(super) struct Restricted<'a> {
    access: &'a Access<'a>,
    rights: Rights<'a>,
}

impl<'a> Restricted<'a> {
    pub fn new(access: &'a Access<'a>, actor: &'a Actor) -> Result<Self> {
        Ok(Self {
            access,
            rights: access.engine.writer.rights(actor)?,
        })
    }

    pub fn execute(&self, request: Request) -> Result<Response> {
        let inner = self.inner();
        let find = |query, aggregation: Option<_>, request: &dyn Fn(Box<Query>) -> Request| {
            self.find(query, aggregation.into(), &|query| {
                inner.dispatch(request(Box::new(query)))
            })
        };
        match &request {
            Request::Reduce(query, level) => {
                return self.view(query, &|query| inner.dispatch(Request::Reduce(query, *level)));
            }
            Request::Aggregate(query, of) => {
                return find(query, Some(of), &|query| Request::Aggregate(query, of.clone()));
            }
            Request::PinSearch(query, pin) => {
                return find(query, None, &|query| Request::PinSearch(query, *pin));
            }
            Request::Change(request) => return Ok(self.change(request)?.into()),
            Request::GetMultiple(collection, _) => {
                self.rights.check_read(collection, DocumentAction::Get)?;
                return inner.dispatch(request);
            }
            // Its counters depend on the segments, which all scopes share.
            Request::Explain(query, _) if query.search.is_some() => {
                self.require_whole(&query.collection, "explain a search of")?;
            }
            Request::Explain(query, of) => {
                return find(query, of.as_ref(), &|query| Request::Explain(query, of.clone()));
            }
            Request::IdCounter(collection) => {
                self.require_whole(collection, "read the id counter of")?;
            }
            Request::Migrate(step) => {
                let writer = &self.access.engine.writer;
                writer.check_may_migrate(self.rights.actor, &step.collection)?;
            }
            // Their own entry points apply the rules.
            Request::Get(..) | Request::Select(_) | Request::Write(_) | Request::ClosureRead(_)
            // These read no hidden document.
            | Request::GetKey(..) | Request::ListKeys(_) | Request::KeyExpiration(..)
            | Request::Publish(..) | Request::CountShards | Request::Compact(_) => {}
        }
        self.access.dispatch(request)
    }

    pub fn get(
        &self,
        collection: &CollectionName,
        id: &DocumentId,
    ) -> Result<Option<OwnedDocument>> {
        let ruled = self.rights.check_read(collection, DocumentAction::Get)?;
        let snapshot = self.access.engine.store.snapshot()?;
        let found = self.access.get_at(&snapshot, collection, id)?;
        if let (Some(rules), Some(document)) = (ruled, &found)
            && !self.rights.allows(
                &snapshot,
                (collection, rules),
                &rules.read,
                (id, &document.contents),
                State::Stored,
            )?
        {
            return Ok(None);
        }
        Ok(found)
    }

    pub fn select(&self, selection: Selection) -> Result<Page> {
        Ok(self
            .scan(selection)?
            .next(self.access.engine, PageCapacity::unlimited())?
            .unwrap_or_default())
    }

    pub fn scan(&self, selection: Selection) -> Result<Cursor> {
        let open = |selection| Cursor::open(self.access.engine, selection);
        match selection {
            Selection::Find { query, projection } => {
                self.find(&query, Yields::Rows(&projection), &|query| {
                    open(query.select(projection.clone()))
                })
            }
            Selection::Mappings {
                query,
                with_documents,
            } => self.view(&query, &|query| {
                open(Selection::Mappings {
                    query,
                    with_documents,
                })
            }),
        }
    }

    /// Fails unless the actor may read all documents of a collection.
    pub fn require_whole(&self, collection: &CollectionName, operation: &str) -> Result<()> {
        self.rights.read_rules(collection).map_or(Ok(()), |_| {
            Err(core::Error::unsupported(format!(
                "only an operator can {operation} `{collection}`, because its access rules hide \
                 documents: use `find` or a live query"
            ))
            .into())
        })
    }

    /// Returns the access for requests that are confined already.
    fn inner(&self) -> Access<'_> {
        Access {
            policy: self,
            ..*self.access
        }
    }

    /// Reads changes. The transaction log names documents of all scopes, so it is only for collections without rules.
    fn change(&self, request: &ChangeRequest) -> Result<Change> {
        let require_whole = |collection| self.require_whole(collection, "follow the changes of");
        match &request.subject {
            Subject::Documents(own) | Subject::Including(own, _) => {
                let topic = self.access.topic(&request.subject)?;
                // A joined collection that the rules deny never has a visible change.
                let poll = |documents: &Matching| match self.watch(documents, topic) {
                    Err(Error::Core(core::Error::PermissionDenied(_)))
                        if documents.collection != own.collection =>
                    {
                        Ok(0)
                    }
                    version => version,
                };
                return super::change::sum_of_versions(&request.subject, &poll).map(Change::at);
            }
            Subject::Transactions { collection, .. } => match collection {
                Some(collection) => require_whole(collection)?,
                None => self
                    .access
                    .engine
                    .schematic
                    .collections()
                    .try_for_each(require_whole)?,
            },
            Subject::Database | Subject::Keys => {}
        }
        let mut change = self.access.change(request)?;
        change.redact(&|name| self.rights.read_rules(name).is_none());
        Ok(change)
    }

    /// Subscribes to the matching documents in the user's scopes, to their parents, and to the user's memberships.
    fn watch(&self, request: &Matching, topic: Topic) -> Result<u64> {
        let engine = self.access.engine;
        let poll = |collection: &CollectionName, scope: Filter, filter| {
            let part = Matching {
                collection: collection.clone(),
                filter: scope.clone() & filter,
                ..*request
            };
            engine.live.poll(&engine.newest(), &part, topic, &scope)
        };
        let mut version = 0;
        let rules = self
            .rights
            .check_read(&request.collection, DocumentAction::List)?;
        if let Some((_, parent)) = rules.and_then(|rules| rules.parent())
            && self.rights.check_read(parent, DocumentAction::List).is_ok()
        {
            let named = self.rights.named_parents(
                &engine.store.snapshot()?,
                &request.collection,
                &request.filter,
            )?;
            // The parent of a hidden document may be any.
            let filter = named
                .and_then(|ids| ids.into_iter().collect())
                .map_or(Filter::TRUE, |ids| {
                    FieldKeys::new([Segment::Id], ids).filter()
                });
            version = self.watch(
                &Matching {
                    collection: parent.clone(),
                    filter,
                    ..*request
                },
                topic,
            )?;
        }
        if let Some((rules, user)) = rules.zip(self.rights.actor.user())
            && let Some(members) = &rules.members
            && let Some(definition) = engine.schematic.membership(members)
        {
            let key = Literal::Key(user.to_be_bytes().as_slice().into());
            let test = Test::Compare(Comparison::Equal, key);
            let own = Filter::Field(definition.user.path().to_vec(), test);
            version = poll(members, own, Filter::TRUE)?;
        }
        let query = Query::new(request.collection.clone()).and(request.filter.clone());
        let (scope, filter) = match self
            .rights
            .scopes(&engine.store.snapshot()?, Reach::Query(&query))?
        {
            // With too many parents, any change wakes the query. The filter would test hidden documents.
            Some(scopes) if scopes.parent.is_some() => (Filter::TRUE, Filter::TRUE),
            scopes => (
                scopes.map_or(Filter::TRUE, |scopes| scopes.filter()),
                query.filter,
            ),
        };
        Ok(version.wrapping_add(poll(&request.collection, scope, filter)?))
    }

    fn view<T>(&self, query: &ViewQuery, read: &dyn Fn(ViewQuery) -> Result<T>) -> Result<T> {
        let (engine, collection) = (self.access.engine, &query.view.collection);
        let rules = self.rights.check_read(collection, DocumentAction::List)?;
        if rules.is_some_and(|rules| parent_grants(rules).next().is_some()) {
            return Err(unconfinable_view(query).into());
        }
        self.find_stable(
            Actor::READ_ATTEMPTS_MAX,
            &Query::new(collection.clone()),
            None.into(),
            &|all| {
                let mut query = query.clone();
                let Some(scopes) = &all.scopes else {
                    return read(query);
                };
                let view = engine.view(&query.view)?;
                let index = engine
                    .schematic
                    .view_by_name(&view.name)?
                    .index_definition();
                // Tokens must not depend on the user's scopes, which may change between two pages.
                query.unconfined = Some(Binding::of_view(&query, &engine.schematic));
                confine_view_query(&mut query, index, scopes)?;
                let result = read(query.clone());
                // The unreadable documents of other scopes do not matter.
                if let Err(Error::Core(core::Error::IncompleteView(_))) = &result {
                    let (snapshot, mut ids) = (view.caught_up(engine)?, BTreeSet::new());
                    let is_visible = |id: &[u8]| match self.rights.is_hidden(
                        &snapshot.documents,
                        collection,
                        &id.try_into()?,
                    ) {
                        Err(error) if error.is_damaged_data() => Err(unknown_scope(collection)),
                        is_hidden => Ok(!is_hidden?),
                    };
                    view.list_unindexed(engine, &snapshot, &is_visible, &mut ids)?;
                    if ids.is_empty() {
                        query.skip_unreadable = true;
                        return read(query);
                    }
                }
                result
            },
        )?
        .ok_or_else(|| Actor::unstable_memberships().into())
    }

    /// Runs a query with the user's scopes. If they change meanwhile, as others publish and hide parents, it reads their snapshot.
    fn find<T>(
        &self,
        query: &Query,
        yields: Yields<'_>,
        read: &dyn Fn(Query) -> Result<T>,
    ) -> Result<T> {
        let engine = self.access.engine;
        #[cfg(feature = "search")]
        if query.search.is_some() {
            self.rights
                .check_read(&query.collection, DocumentAction::List)?;
            let index = crate::query::search::find_index(&engine.indexes, query)?;
            let held = Arc::new(index.snapshot(engine)?);
            return self.find_at((&held.documents, &(held.clone() as _)), query, yields, read);
        }
        self.find_stable(1, query, yields, read)?.map_or_else(
            || {
                let held = Arc::new(engine.store.snapshot()?);
                self.find_at((&held, &(held.clone() as _)), query, yields, read)
            },
            Ok,
        )
    }

    /// Runs a query with the scopes of a snapshot, and makes it read the `held` state that has this snapshot.
    fn find_at<T>(
        &self,
        (snapshot, held): (&Snapshot, &Arc<dyn Any + Send + Sync>),
        query: &Query,
        yields: Yields<'_>,
        read: &dyn Fn(Query) -> Result<T>,
    ) -> Result<T> {
        let mut query = query.clone();
        confine(&mut query, yields, &|reach| {
            let mut scopes = self.rights.scopes(snapshot, reach)?;
            if let Some(scopes) = &mut scopes {
                scopes.snapshot.0 = Some(Arc::clone(held));
            }
            Ok(scopes)
        })?;
        read(query).map_err(|error| self.rights.redact(snapshot, error))
    }

    /// Runs a read with the scopes that the user has both before and after it takes its snapshot, if an attempt finds such.
    fn find_stable<T>(
        &self,
        attempts: usize,
        query: &Query,
        yields: Yields<'_>,
        read: &dyn Fn(Query) -> Result<T>,
    ) -> Result<Option<T>> {
        let store = &self.access.engine.store;
        let confined = |snapshot: &Snapshot| {
            let mut query = query.clone();
            confine(&mut query, yields, &|reach| {
                self.rights.scopes(snapshot, reach)
            })
            .map(|()| query)
        };
        for attempt in 0..attempts {
            let before = store.snapshot()?;
            let (query, sequence) = (confined(&before)?, before.sequence());
            drop(before);
            let (scopes, result) = (all_of(&query).cloned().collect::<Vec<_>>(), read(query));
            let after = store.snapshot()?;
            // A later attempt need not have the scopes that the user has joined meanwhile.
            let holds = |now: &Query| {
                scopes
                    .iter()
                    .zip(all_of(now))
                    .all(|(then, now)| then == now || (attempt > 1 && then.are_within(now)))
            };
            if after.sequence() == sequence || holds(&confined(&after)?) {
                return result
                    .map(Some)
                    .map_err(|error| self.rights.redact(&after, error));
            }
            self.rights.reset();
        }
        Ok(None)
    }
}

impl Policy for Restricted<'_> {
    fn response_budget(&self) -> Budget {
        self.access.policy.response_budget()
    }

    fn retain_visible(
        &self,
        snapshot: &Snapshot,
        collection: &CollectionName,
        ids: &mut Vec<DocumentId>,
    ) -> Result<()> {
        for id in crate::cursor::distinct(std::mem::take(ids)) {
            if !self.rights.is_hidden(snapshot, collection, &id)? {
                ids.push(id);
            }
        }
        Ok(())
    }
}

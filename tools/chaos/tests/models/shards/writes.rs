//! A model of sharded writes. Each is sent through two nodes under one token. The attempts arrive in any order, and a
//! node may crash between two commits.

use std::collections::{BTreeMap, BTreeSet};

use stateright::{Model, Property};

use super::{SHARDS, check, shard_of};

const IN_HASHED_SHARD: &str = "a document is in the shard that its id hashes to";
const DISTINCT: &str = "no two documents have the same id";
const ONCE: &str = "a write is applied at most once";
const ATOMIC: &str = "a transaction is applied as a whole or not at all";
const UNIQUE: &str = "a unique view has a key once";

#[test]
fn writes_satisfy_their_properties_and_need_every_rule() {
    check(
        |without| Writes { without },
        &[
            (Rule::SkipForeignIds, IN_HASHED_SHARD),
            (Rule::SkipForeignIds, DISTINCT),
            (Rule::TokenPicksShard, ONCE),
            (Rule::PushesFollowIds, ATOMIC),
            (Rule::RefuseSeveralShards, ATOMIC),
            (Rule::RefuseUniqueViews, UNIQUE),
        ],
    );
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    /// A shard assigns only ids that hash to it.
    SkipForeignIds,
    /// The token picks the shard of a transaction without ids. Otherwise the node does.
    TokenPicksShard,
    /// A push goes to the shard of the ids in its transaction.
    PushesFollowIds,
    /// Otherwise each shard commits its part.
    RefuseSeveralShards,
    /// Otherwise each shard checks the view by itself.
    RefuseUniqueViews,
}

const NODES: usize = 2;
/// The ids that each transaction inserts; `None` is a push. Its position is its token.
const TRANSACTIONS: [&[Option<usize>]; 4] =
    [&[None], &[None], &[Some(1), None], &[Some(2), Some(3)]];
/// The documents of these transactions emit the same key.
const SAME_KEY: [usize; 2] = [0, 1];

struct Writes {
    without: Option<Rule>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Shard {
    /// Id -> the token that wrote the document.
    documents: BTreeMap<usize, usize>,
    outcomes: BTreeSet<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    shards: [Shard; SHARDS],
    /// By token and node: the commits that an attempt has yet to make.
    attempts: BTreeMap<(usize, usize), Commits>,
}

/// Shard -> the ids to insert.
type Commits = BTreeMap<usize, Vec<Option<usize>>>;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    Commit { token: usize, node: usize },
    Crash { node: usize },
}

impl Writes {
    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    fn route(&self, token: usize, node: usize) -> Option<Commits> {
        let ids = TRANSACTIONS[token];
        let pushes = match ids.iter().flatten().next() {
            Some(id) if self.has(Rule::PushesFollowIds) => *id,
            _ if self.has(Rule::TokenPicksShard) => token,
            _ => node,
        };
        let mut commits = Commits::new();
        for id in ids {
            commits
                .entry(shard_of(id.unwrap_or(pushes)))
                .or_default()
                .push(*id);
        }
        let named = ids
            .iter()
            .flatten()
            .map(|id| shard_of(*id))
            .collect::<BTreeSet<_>>();
        (named.len() <= 1 || !self.has(Rule::RefuseSeveralShards)).then_some(commits)
    }

    /// Returns the shard after a transaction, unless that changes nothing.
    fn commit(
        &self,
        state: &State,
        at: usize,
        token: usize,
        ids: &[Option<usize>],
    ) -> Option<Shard> {
        let mut shard = state.shards[at].clone();
        let is_duplicate = !self.has(Rule::RefuseUniqueViews)
            && SAME_KEY.contains(&token)
            && shard
                .documents
                .values()
                .any(|other| SAME_KEY.contains(other));
        if is_duplicate || !shard.outcomes.insert(token) {
            return None;
        }
        for id in ids {
            let next = shard.documents.keys().next_back().map_or(0, |id| id + 1);
            let is_own = |id: &usize| shard_of(*id) == at || !self.has(Rule::SkipForeignIds);
            let id = id.or_else(|| (next..next + SHARDS).find(is_own))?;
            if shard.documents.insert(id, token).is_some() {
                return None;
            }
        }
        Some(shard)
    }
}

impl State {
    fn written_by(&self, token: usize) -> usize {
        let tokens = self
            .shards
            .iter()
            .flat_map(|shard| shard.documents.values());
        tokens.filter(|other| **other == token).count()
    }

    /// The written and the total number of documents of each transaction.
    fn counts(&self) -> impl Iterator<Item = (usize, usize)> {
        let all = TRANSACTIONS.iter().enumerate();
        all.map(|(token, ids)| (self.written_by(token), ids.len()))
    }
}

impl Model for Writes {
    type Action = Action;
    type State = State;

    fn init_states(&self) -> Vec<State> {
        let attempts = (0..TRANSACTIONS.len())
            .flat_map(|token| (0..NODES).map(move |node| (token, node)))
            .filter_map(|(token, node)| Some(((token, node), self.route(token, node)?)));
        vec![State {
            shards: Default::default(),
            attempts: attempts.collect(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend(
            state
                .attempts
                .keys()
                .map(|&(token, node)| Action::Commit { token, node }),
        );
        actions.extend((0..NODES).map(|node| Action::Crash { node }));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Commit { token, node } => {
                let (at, ids) = next.attempts.get_mut(&(token, node))?.pop_first()?;
                next.attempts.retain(|_, commits| !commits.is_empty());
                if let Some(shard) = self.commit(state, at, token, &ids) {
                    next.shards[at] = shard;
                }
            }
            Action::Crash { node } => next.attempts.retain(|(_, other), _| *other != node),
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(IN_HASHED_SHARD, |_, state| {
                (0..SHARDS).all(|at| {
                    state.shards[at]
                        .documents
                        .keys()
                        .all(|id| shard_of(*id) == at)
                })
            }),
            Property::<Self>::always(DISTINCT, |_, state| {
                let mut seen = BTreeSet::new();
                state
                    .shards
                    .iter()
                    .flat_map(|shard| shard.documents.keys())
                    .all(|id| seen.insert(id))
            }),
            Property::<Self>::always(ONCE, |_, state| {
                state.counts().all(|(written, all)| written <= all)
            }),
            Property::<Self>::always(ATOMIC, |_, state| {
                !state.attempts.is_empty()
                    || state
                        .counts()
                        .all(|(written, all)| written == 0 || written >= all)
            }),
            Property::<Self>::always(UNIQUE, |model, state| {
                model.has(Rule::RefuseUniqueViews)
                    || SAME_KEY.iter().any(|token| state.written_by(*token) == 0)
            }),
            Property::<Self>::sometimes(
                "all transactions within one shard are applied",
                |_, state| state.counts().take(3).all(|(written, all)| written == all),
            ),
        ]
    }
}

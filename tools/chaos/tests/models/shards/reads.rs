//! A model of sharded reads: one query visits the shards in sequence during writes. Any replica that is recent enough
//! may respond.

use stateright::{Model, Property};

use super::{SHARDS, check, shard_of};

const CONSISTENT: &str = "the answer is that of one state per shard between call and answer";

#[test]
fn reads_satisfy_their_property_and_need_every_rule() {
    let rules = [
        Rule::ReadCurrent,
        Rule::MergeInOrder,
        Rule::WholeLimitForEach,
        Rule::CheckEmptyPartials,
        Rule::TryBothOrders,
    ];
    check(
        |without| Reads { without },
        &rules.map(|rule| (rule, CONSISTENT)),
    );
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    /// A client that has written reads at the current level. Its bookmark is of another Raft group, and holds no shard back.
    ReadCurrent,
    MergeInOrder,
    /// Otherwise the limit is divided among the shards.
    WholeLimitForEach,
    /// A partial result that equals the empty reduction must not change the total: its shard may be empty by now.
    CheckEmptyPartials,
    /// Partial reductions are combined only if their order makes no difference.
    TryBothOrders,
}

const IDS: usize = 4;
const WRITES: usize = 2;
const LIMIT: usize = 2;
/// The reduction of no mappings.
const EMPTY: usize = 0;

/// The existing documents. Each emits its id plus one, as key and as value.
type Documents = [bool; IDS];

fn mappings(is_there: impl Fn(usize) -> bool) -> Vec<usize> {
    (0..IDS)
        .filter(|id| is_there(*id))
        .map(|id| id + 1)
        .collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Query {
    List,
    Sum,
    Min,
    Last,
}

impl Query {
    /// The result on an unsharded database.
    fn evaluate(self, values: &[usize]) -> Vec<usize> {
        let mut values = values.iter().copied();
        match self {
            Self::List => values.take(LIMIT).collect(),
            Self::Sum => vec![values.sum()],
            Self::Min => vec![values.min().unwrap_or(EMPTY)],
            Self::Last => vec![values.next_back().unwrap_or(EMPTY)],
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    /// Checks whether a shard has a matching mapping.
    Probe(usize),
    Reduce(usize),
    /// Reads the mappings of a shard.
    Scan(usize),
    Done,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    history: Vec<Documents>,
    /// The position of the query's invocation in the history.
    called: usize,
    query: Query,
    step: Step,
    /// The partial results so far, and finally the result.
    values: Vec<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    WriteBeforeCall {
        id: usize,
    },
    Write {
        id: usize,
    },
    Read {
        query: Query,
        step: Step,
        as_of: usize,
    },
}

struct Reads {
    without: Option<Rule>,
}

impl Reads {
    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    fn read(&self, state: &mut State, documents: Documents) -> Step {
        let of = |shard| mappings(|id| documents[id] && shard_of(id) == shard);
        match state.step {
            Step::Probe(shard) if of(shard).is_empty() => Step::Probe(shard + 1),
            Step::Probe(shard) => Step::Reduce(shard),
            Step::Reduce(shard) => {
                state.values.extend(state.query.evaluate(&of(shard)));
                Step::Probe(shard + 1)
            }
            Step::Scan(shard) => {
                let limit = match state.query {
                    Query::List if self.has(Rule::WholeLimitForEach) => LIMIT,
                    Query::List => LIMIT / SHARDS,
                    _ => IDS,
                };
                state.values.extend(of(shard).into_iter().take(limit));
                Step::Scan(shard + 1)
            }
            Step::Done => Step::Done,
        }
    }

    /// Completes the query once all shards have responded, or begins a scan.
    fn finish(&self, state: &mut State) {
        match state.step {
            Step::Probe(SHARDS) if !self.may_combine(state.query, &state.values) => {
                (state.values, state.step) = (Vec::new(), Step::Scan(0));
                return;
            }
            Step::Scan(SHARDS) if self.has(Rule::MergeInOrder) => state.values.sort_unstable(),
            Step::Probe(SHARDS) | Step::Scan(SHARDS) => {}
            _ => return,
        }
        (state.values, state.step) = (state.query.evaluate(&state.values), Step::Done);
    }

    fn may_combine(&self, query: Query, partials: &[usize]) -> bool {
        let &[one, other] = partials else {
            return true;
        };
        let both = query.evaluate(&[one, other]);
        let is_sure = (one != EMPTY || both == [other]) && (other != EMPTY || both == [one]);
        (is_sure || !self.has(Rule::CheckEmptyPartials))
            && (both == query.evaluate(&[other, one]) || !self.has(Rule::TryBothOrders))
    }
}

impl State {
    fn is_result_of(&self, states: [&Documents; SHARDS]) -> bool {
        self.values
            == self
                .query
                .evaluate(&mappings(|id| states[shard_of(id)][id]))
    }
}

impl Model for Reads {
    type Action = Action;
    type State = State;

    fn init_states(&self) -> Vec<State> {
        let queries = [Query::List, Query::Sum, Query::Min, Query::Last];
        let states = (0..1 << IDS).flat_map(|bits| {
            queries.map(|query| State {
                history: vec![std::array::from_fn(|id| bits >> id & 1 == 1)],
                called: 0,
                query,
                step: if query == Query::List {
                    Step::Scan(0)
                } else {
                    Step::Probe(0)
                },
                values: Vec::new(),
            })
        });
        states.collect()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let State { query, step, .. } = *state;
        if step == Step::Done {
            return;
        }
        if state.history.len() <= WRITES {
            actions.extend((0..IDS).map(|id| match step {
                Step::Probe(0) | Step::Scan(0) => Action::WriteBeforeCall { id },
                _ => Action::Write { id },
            }));
        }
        let oldest = if self.has(Rule::ReadCurrent) {
            state.called
        } else {
            0
        };
        actions.extend((oldest..state.history.len()).map(|as_of| Action::Read {
            query,
            step,
            as_of,
        }));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::WriteBeforeCall { id } | Action::Write { id } => {
                let mut documents = *state.history.last()?;
                documents[id] ^= true;
                next.history.push(documents);
                if matches!(action, Action::WriteBeforeCall { .. }) {
                    next.called = state.history.len();
                }
            }
            Action::Read { as_of, .. } => {
                next.step = self.read(&mut next, state.history[as_of]);
                self.finish(&mut next);
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(CONSISTENT, |_, state| {
                let during = &state.history[state.called..];
                state.step != Step::Done
                    || during
                        .iter()
                        .any(|one| during.iter().any(|other| state.is_result_of([one, other])))
            }),
            // So a snapshot of all shards is not promised.
            Property::<Self>::sometimes("the answer is that of no single moment", |_, state| {
                state.step == Step::Done
                    && !state
                        .history
                        .iter()
                        .any(|one| state.is_result_of([one, one]))
            }),
        ]
    }
}

//! A model of creating and deleting a sharded database on one machine, with a crash at any step. In a cluster, the
//! catalog change is the only step.

use std::collections::VecDeque;

use stateright::{Model, Property};

use super::{SHARDS, check};

const ATOMIC: &str = "all parts are listed and have files, or none is listed";
const NO_LEFTOVERS: &str = "no documents stay of a deleted database";
const NO_STALE_HANDLE: &str = "a handle does not write to the next database of its name";

#[test]
fn creation_and_deletion_are_atomic_and_need_every_rule() {
    check(
        |without| Lifecycle { without },
        &[
            (Rule::FilesBeforeList, ATOMIC),
            (Rule::ListTogether, ATOMIC),
            (Rule::UnlistTogether, ATOMIC),
            (Rule::MarkBeforeUnlist, NO_LEFTOVERS),
            (Rule::UnmarkListed, ATOMIC),
            (Rule::HandlesCompareIds, NO_STALE_HANDLE),
        ],
    );
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    FilesBeforeList,
    ListTogether,
    UnlistTogether,
    /// All files are marked as deleted before the catalog changes.
    MarkBeforeUnlist,
    /// Opening takes the mark off a file that is still listed.
    UnmarkListed,
    /// A handle that finds a shard by name compares the catalog's id with its own.
    HandlesCompareIds,
}

/// The database of the plain name, and its shards.
const PARTS: usize = SHARDS + 1;
const CREATIONS: u8 = 3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct File {
    is_marked: bool,
    /// The id of the database whose handle has written documents here.
    writer: Option<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Step {
    Make(usize),
    ListAll(Option<u8>),
    List(usize, Option<u8>),
    Mark(usize),
    Remove(usize),
    Recover(usize),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    list: [Option<u8>; PARTS],
    files: [Option<File>; PARTS],
    steps: VecDeque<Step>,
    creations: u8,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Action {
    Create,
    Delete,
    Write { handle: u8, part: usize },
    Do(Step),
    Crash,
}

struct Lifecycle {
    without: Option<Rule>,
}

fn for_all(step: impl Fn(usize) -> Step) -> Vec<Step> {
    (0..PARTS).map(step).collect()
}

impl Lifecycle {
    fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    /// Returns the file and catalog steps, in the order that the rules prescribe.
    fn steps(
        &self,
        file: fn(usize) -> Step,
        id: Option<u8>,
        together: Rule,
        files_first: Rule,
    ) -> VecDeque<Step> {
        let list = if self.has(together) {
            vec![Step::ListAll(id)]
        } else {
            for_all(|part| Step::List(part, id))
        };
        let mut steps = [for_all(file), list];
        if !self.has(files_first) {
            steps.reverse();
        }
        steps.concat().into()
    }

    fn run(&self, state: &mut State, step: Step) {
        match step {
            Step::Make(part) => state.files[part] = Some(File::default()),
            Step::ListAll(id) => state.list = [id; PARTS],
            Step::List(part, id) => state.list[part] = id,
            Step::Mark(part) => {
                state.files[part] = state.files[part].map(|file| File {
                    is_marked: true,
                    ..file
                });
            }
            Step::Remove(part) => state.files[part] = None,
            Step::Recover(part) => {
                let stays = state.list[part].is_some() && self.has(Rule::UnmarkListed);
                let file = state.files[part].filter(|file| stays || !file.is_marked);
                state.files[part] = file.map(|file| File {
                    is_marked: false,
                    ..file
                });
            }
        }
    }
}

impl Model for Lifecycle {
    type Action = Action;
    type State = State;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        match (state.steps.front(), state.list[0]) {
            (Some(step), _) => actions.extend([Action::Do(*step), Action::Crash]),
            (None, Some(_)) => actions.push(Action::Delete),
            (None, None) => actions.extend((state.creations < CREATIONS).then_some(Action::Create)),
        }
        for handle in 0..state.creations {
            actions.extend((1..PARTS).map(|part| Action::Write { handle, part }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Create => {
                next.steps = self.steps(
                    Step::Make,
                    Some(state.creations),
                    Rule::ListTogether,
                    Rule::FilesBeforeList,
                );
                next.creations += 1;
            }
            Action::Delete => {
                next.steps = self.steps(
                    Step::Mark,
                    None,
                    Rule::UnlistTogether,
                    Rule::MarkBeforeUnlist,
                );
                next.steps.extend(for_all(Step::Remove));
            }
            Action::Write { handle, part } => {
                if state.list[part]? != handle && self.has(Rule::HandlesCompareIds) {
                    return None;
                }
                next.files[part].as_mut()?.writer = Some(handle);
            }
            Action::Do(step) => {
                next.steps.pop_front();
                self.run(&mut next, step);
            }
            Action::Crash => next.steps = for_all(Step::Recover).into(),
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        fn writers(state: &State) -> impl Iterator<Item = u8> {
            state.files.iter().flatten().filter_map(|file| file.writer)
        }
        vec![
            Property::<Self>::always(ATOMIC, |_, state| {
                let has_files = state
                    .files
                    .iter()
                    .all(|file| file.is_some_and(|file| !file.is_marked));
                !state.steps.is_empty()
                    || state.list == [state.list[0]; PARTS]
                        && (has_files || state.list[0].is_none())
            }),
            Property::<Self>::always(NO_LEFTOVERS, |_, state| {
                !state.steps.is_empty() || state.list[0].is_some() || writers(state).count() == 0
            }),
            Property::<Self>::always(NO_STALE_HANDLE, |_, state| {
                state.list[0].is_none_or(|id| writers(state).all(|writer| writer == id))
            }),
            Property::<Self>::sometimes("a later database is written", |_, state| {
                writers(state).any(|writer| writer > 0)
            }),
        ]
    }
}

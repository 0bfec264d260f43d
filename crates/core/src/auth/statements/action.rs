//! Actions: the operations that permissions allow, named by a path such as `Database.Document.Get`.

use std::borrow::Cow;
use std::fmt::{self, Display};
use std::ops::ControlFlow;

use bonsaidb_collections::IteratorExt;
use serde::{Deserialize, Serialize};

/// An operation that permissions can allow.
///
/// An action is identified by its [name](ActionName) alone. A statement that allows `Database.Document` allows every
/// action whose name begins with these segments, `Database.Document.Get` among them.
pub trait Action: Send + Sync {
    /// Returns the full name of this action.
    fn name(&self) -> ActionName;

    /// Calls `each` with the segments of [`name`](Self::name), in order, until it breaks.
    ///
    /// A permission check calls this instead of `name`. Override it to avoid the allocation of `name`; it must yield
    /// the same segments.
    fn each_segment(&self, each: &mut dyn FnMut(&str) -> ControlFlow<()>) -> ControlFlow<()> {
        self.name().each_segment(each)
    }
}

/// The action with the empty name. No named action covers it, and allowing it allows every action.
impl Action for () {
    fn name(&self) -> ActionName {
        ActionName::default()
    }

    fn each_segment(&self, _each: &mut dyn FnMut(&str) -> ControlFlow<()>) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// The name of an [`Action`]: its segments, the most general first.
#[derive(Default, Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionName(pub Vec<Cow<'static, str>>);

impl Action for ActionName {
    fn name(&self) -> ActionName {
        self.clone()
    }

    fn each_segment(&self, each: &mut dyn FnMut(&str) -> ControlFlow<()>) -> ControlFlow<()> {
        self.0.iter().try_for_each(|segment| each(segment))
    }
}

impl Display for ActionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.join("."))
    }
}

/// The actions a [`Statement`](super::Statement) allows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActionNameList {
    /// These actions, and those whose names begin with one of these.
    List(Vec<ActionName>),
    /// Every action.
    All,
}

crate::support::impl_from! { for ActionNameList:
    [T: Action] |action: T| Self::List(vec![action.name()]);
    [T: Action] |actions: Vec<T>| Self::List(actions.iter().map(Action::name).collect_vec());
}

#[cfg(test)]
mod tests {
    use super::*;

    struct NameOnly;

    impl Action for NameOnly {
        fn name(&self) -> ActionName {
            ActionName(vec![Cow::Borrowed("A"), Cow::Borrowed("B")])
        }
    }

    fn segments(action: &impl Action, most: usize) -> Vec<String> {
        let mut seen = Vec::new();
        let flow = action.each_segment(&mut |segment| {
            seen.push(segment.to_owned());
            if seen.len() == most {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        assert_eq!(flow.is_break(), seen.len() == most);
        seen
    }

    #[test]
    fn names_are_joined_by_dots() {
        assert_eq!(NameOnly.name().to_string(), "A.B");
        assert_eq!(().name().to_string(), "");
    }

    #[test]
    fn segments_are_visited_in_order_until_a_break() {
        assert_eq!(segments(&NameOnly, 9), ["A", "B"]);
        assert_eq!(segments(&NameOnly, 1), ["A"]);
        assert_eq!(segments(&NameOnly.name(), 9), ["A", "B"]);
        assert!(segments(&(), 9).is_empty());
    }

    #[test]
    fn a_list_is_made_of_one_or_many_actions() {
        let one = ActionNameList::from(NameOnly);
        assert_eq!(one, ActionNameList::List(vec![NameOnly.name()]));
        let two = ActionNameList::from(vec![NameOnly, NameOnly]);
        assert_eq!(two, ActionNameList::List(vec![NameOnly.name(); 2]));
    }
}

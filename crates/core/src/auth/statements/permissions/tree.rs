//! The trie of permission statements, whose edges are the segments of resource names.
//!
//! 1. Node 0 is the root, the resource without a name.
//! 2. Every other node is either `any` of its parent or one of its `named` children, under the bytes of its
//!    identifier.
//! 3. A node's parent has a lower index than the node.
//!
//! Nodes live in one vector and link by index, and traversals use no stack, so untrusted names may be thousands of
//! segments deep.

use std::collections::{BTreeMap, HashMap};

use super::allowed::AllowedActions;
use crate::auth::statements::{Action, Configuration, Identifier, ResourceName, Statement};

const ROOT: usize = 0;

/// Allowed actions and configured values, by resource.
pub(super) struct Tree {
    nodes: Vec<Node>,
    /// The union of their actions.
    pub anywhere: AllowedActions,
}

struct Node {
    parent: usize,
    identifier: Identifier<'static>,
    named: BTreeMap<Box<[u8]>, usize>,
    any: Option<usize>,
    allowed: AllowedActions,
    configuration: BTreeMap<String, Configuration>,
}

impl Tree {
    /// Returns whether a statement allows `action` on `resource`.
    pub fn allows(&self, resource: &[Identifier<'_>], action: &impl Action) -> bool {
        self.find(resource, |node| node.allowed.allows(action).then_some(()))
            .is_some()
    }

    /// Returns whether a statement allows all actions on any resource.
    pub fn allows_everything(&self) -> bool {
        let any = self.nodes[ROOT].any;
        any.is_some_and(|any| self.nodes[any].allowed.allows_all())
    }

    /// Returns whether a statement allows `action` on `resource`, and either names its segment at `depth` or allows all actions.
    pub fn allows_by_name(
        &self,
        resource: &[Identifier<'_>],
        action: &impl Action,
        depth: usize,
    ) -> bool {
        let allows = |node: &Node| {
            node.allowed.allows_all()
                || (node.allowed.allows(action) && self.has_literal_segment(node, depth))
        };
        self.find(resource, |node| allows(node).then_some(()))
            .is_some()
    }

    /// Returns whether a statement allows `action` on `resource` or on something below it.
    pub fn allows_within(&self, resource: &[Identifier<'_>], action: &impl Action) -> bool {
        let mut pending = vec![(ROOT, 0)];
        while let Some((at, depth)) = pending.pop() {
            let node = &self.nodes[at];
            if node.allowed.allows(action) {
                return true;
            }
            let below = |child: &usize| (*child, depth + 1);
            pending.extend(node.any.iter().map(below));
            match resource.get(depth).and_then(Identifier::bytes) {
                Some(bytes) => pending.extend(node.named.get(&*bytes).map(below)),
                None => pending.extend(node.named.values().map(below)),
            }
        }
        false
    }

    /// Returns whether the resource of a node has a segment at `depth`, and that is no wildcard.
    fn has_literal_segment(&self, node: &Node, depth: usize) -> bool {
        let ancestors = std::iter::successors(Some(node), |node| {
            (node.parent != ROOT).then(|| &self.nodes[node.parent])
        });
        let above = ancestors.clone().count().checked_sub(depth + 1);
        above
            .and_then(|above| ancestors.clone().nth(above))
            .is_some_and(|node| node.identifier != Identifier::Any)
    }

    /// Returns the value of `key` at the most specific resource that covers `resource`.
    pub fn configuration(&self, resource: &[Identifier<'_>], key: &str) -> Option<&Configuration> {
        self.find(resource, |node| node.configuration.get(key))
    }

    /// Returns statements that make an equal tree.
    pub fn statements(&self) -> impl Iterator<Item = Statement> {
        let nodes = self.nodes.iter().enumerate();
        nodes
            .filter(|(_, node)| node.has_rules())
            .map(|(index, node)| Statement {
                resources: vec![self.name_of(index)],
                actions: node.allowed.to_list(),
                configuration: node.to_configuration(),
            })
    }

    /// Returns one statement per resource.
    pub fn by_resource(&self) -> HashMap<ResourceName<'static>, Statement> {
        let statements = self.statements();
        let by_resource = statements.map(|statement| (statement.resources[0].clone(), statement));
        by_resource.collect()
    }

    /// Compiles `statements`. Of two values for a configuration key, the later one wins.
    pub fn new(statements: Vec<Statement>) -> Self {
        let mut tree = Self::default();
        for statement in statements {
            for resource in &statement.resources {
                let at = tree.node_for(resource);
                let node = &mut tree.nodes[at];
                if let Some(actions) = &statement.actions {
                    node.allowed.extend(actions.clone());
                }
                for (key, value) in statement.configuration.iter().flatten() {
                    node.configuration.insert(key.clone(), value.clone());
                }
            }
        }
        for node in &mut tree.nodes {
            node.allowed.compile();
            if let Some(actions) = node.allowed.to_list() {
                tree.anywhere.extend(actions);
            }
        }
        tree.anywhere.compile();
        tree
    }

    /// Returns the first `Some` that `visit` returns for a node that covers `resource`.
    ///
    /// The most specific node comes first: a named child before `any`, and every node after its children.
    fn find<'tree, T>(
        &'tree self,
        resource: &[Identifier<'_>],
        mut visit: impl FnMut(&'tree Node) -> Option<T>,
    ) -> Option<T> {
        let mut at = ROOT;
        let mut depth = 0;
        loop {
            while let Some(child) = resource.get(depth).and_then(|next| self.child(at, next)) {
                at = child;
                depth += 1;
            }
            // Backtrack to the nearest node whose `any` child is unvisited.
            loop {
                if let Some(result) = visit(&self.nodes[at]) {
                    return Some(result);
                }
                if at == ROOT {
                    return None;
                }
                let parent = self.nodes[at].parent;
                match self.nodes[parent].any {
                    Some(any) if any != at => {
                        at = any;
                        break;
                    }
                    _ => {
                        at = parent;
                        depth -= 1;
                    }
                }
            }
        }
    }

    /// Returns the child to try first for a segment of a resource.
    fn child(&self, at: usize, segment: &Identifier<'_>) -> Option<usize> {
        let node = &self.nodes[at];
        let named = segment.bytes().and_then(|bytes| node.named.get(&*bytes));
        named.copied().or(node.any)
    }

    /// Returns the node for a statement's resource, and creates it if needed.
    fn node_for(&mut self, resource: &ResourceName<'static>) -> usize {
        let mut at = ROOT;
        for identifier in resource.as_ref() {
            let new = self.nodes.len();
            let parent = &mut self.nodes[at];
            let child = match identifier.bytes() {
                Some(bytes) => *parent.named.entry(Box::from(&*bytes)).or_insert(new),
                None => *parent.any.get_or_insert(new),
            };
            if child == new {
                self.nodes.push(Node::new(at, identifier.clone()));
            }
            at = child;
        }
        at
    }

    fn name_of(&self, mut at: usize) -> ResourceName<'static> {
        let mut segments = Vec::new();
        while at != ROOT {
            segments.push(self.nodes[at].identifier.clone());
            at = self.nodes[at].parent;
        }
        segments.reverse();
        ResourceName::from(&segments[..])
    }
}

impl Default for Tree {
    fn default() -> Self {
        Self {
            nodes: vec![Node::new(ROOT, Identifier::Any)],
            anywhere: AllowedActions::default(),
        }
    }
}

impl Node {
    fn new(parent: usize, identifier: Identifier<'static>) -> Self {
        Self {
            parent,
            identifier,
            named: BTreeMap::new(),
            any: None,
            allowed: AllowedActions::default(),
            configuration: BTreeMap::new(),
        }
    }
    fn has_rules(&self) -> bool {
        !self.allowed.is_empty() || !self.configuration.is_empty()
    }

    fn to_configuration(&self) -> Option<HashMap<String, Configuration>> {
        let values = self.configuration.iter();
        let values = values.map(|(key, value)| (key.clone(), value.clone()));
        (!self.configuration.is_empty()).then(|| values.collect())
    }
}

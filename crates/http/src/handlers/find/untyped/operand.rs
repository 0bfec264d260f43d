//! `Operand`: a field that a query reads, with all that the query does with it.

use std::fmt::{self, Display};

use bonsaidb_core::internal::expr::syntax::{
    Comparison, DisplayPath, Filter, Literal, Path, Segment, Test,
};
use bonsaidb_core::internal::request::query::Query;

#[derive(Default)]
pub struct Operand {
    /// The lists around the field, from the outside in. Each path begins at an element of the list before it.
    pub lists: Vec<Path>,
    pub path: Path,
    /// The constants that it is compared with, other than `null`.
    pub constants: Vec<Literal>,
    /// Whether its order matters.
    pub is_ordered: bool,
    /// Whether it is ordered among stored values, and not only against constants.
    pub is_sorted: bool,
    /// Whether the filter tests it with `is_missing()`.
    pub expects_absence: bool,
}

impl Operand {
    /// Returns the filter for documents in which the field passes a test.
    pub fn filter(&self, test: Test) -> Filter {
        self.in_lists(Filter::Field(self.path.clone(), test))
    }

    /// Returns the filter for documents in which an element of the innermost list matches.
    pub fn in_lists(&self, filter: Filter) -> Filter {
        self.lists.iter().rfold(filter, |inner, list| {
            Filter::Field(list.clone(), Test::Any(Box::new(inner)))
        })
    }

    fn compare(&mut self, comparison: Comparison, constants: &[Literal]) -> &mut Self {
        self.is_ordered |= comparison.is_order();
        self.constants.extend(
            constants
                .iter()
                .filter(|one| **one != Literal::Null)
                .cloned(),
        );
        self
    }
}

impl Display for Operand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{:.60}`", DisplayPath(&self.path).to_string())?;
        self.lists.last().map_or(Ok(()), |list| {
            write!(f, " in `{:.60}`", DisplayPath(list).to_string())
        })
    }
}

/// The collector of operands.
pub struct Operands(Vec<Operand>);

impl Operands {
    /// Returns the operands of a query, other than the id.
    pub fn of(query: &Query, fields: &[&Path], extremes: &[&Path]) -> Vec<Operand> {
        let mut all = Self(Vec::new());
        all.add_filter(&[], &query.filter);
        for field in fields {
            all.entry(&[], field);
        }
        let sorted = query.order.iter().map(|key| &key.path);
        for path in sorted.chain(extremes.iter().copied()) {
            all.entry(&[], path)
                .compare(Comparison::Less, &[])
                .is_sorted = true;
        }
        all.0
            .retain(|one| !one.path.iter().any(Segment::is_derived));
        all.0
            .retain(|one| one.lists.first().unwrap_or(&one.path).first() != Some(&Segment::Id));
        all.0
    }

    fn entry(&mut self, lists: &[Path], path: &[Segment]) -> &mut Operand {
        if let Some(Segment::Compute(expression)) = path.first() {
            let (operands, condition) = expression.operands();
            for operand in operands {
                self.entry(lists, operand);
            }
            condition.inspect(|condition| self.add_filter(lists, condition));
        } else if let Some(at) = path.iter().position(Segment::is_derived) {
            self.entry(lists, &path[..at]);
        }
        // The field below a function or an index may be absent too.
        if let [
            argument @ ..,
            Segment::Lower | Segment::Length | Segment::Index(_),
        ] = path
        {
            self.entry(lists, argument);
        }
        let known = self
            .0
            .iter()
            .position(|one| one.lists == lists && one.path == path);
        let position = known.unwrap_or_else(|| {
            self.0.push(Operand {
                lists: lists.to_vec(),
                path: path.to_vec(),
                ..Operand::default()
            });
            self.0.len() - 1
        });
        &mut self.0[position]
    }

    fn add_filter(&mut self, lists: &[Path], filter: &Filter) {
        match filter {
            Filter::And(all) | Filter::Or(all) => {
                for one in all {
                    self.add_filter(lists, one);
                }
            }
            Filter::Not(inner) => self.add_filter(lists, inner),
            Filter::Field(path, test) => self.add_test(lists, path, test),
            _ => {}
        }
    }

    fn add_test(&mut self, lists: &[Path], path: &Path, test: &Test) {
        let operand = self.entry(lists, path);
        let inner = || [lists, std::slice::from_ref(path)].concat();
        match test {
            Test::Compare(comparison, one) => {
                _ = operand.compare(*comparison, std::slice::from_ref(one));
            }
            Test::In(all) => _ = operand.compare(Comparison::Equal, all),
            Test::CompareField(comparison, other) => {
                for path in [path, other] {
                    let operand = self.entry(lists, path).compare(*comparison, &[]);
                    operand.is_sorted |= operand.is_ordered;
                }
            }
            Test::Contains(one) => {
                self.add_test(&inner(), &Path::new(), &Test::In(vec![one.clone()]));
            }
            Test::Any(filter) => self.add_filter(&inner(), filter),
            Test::IsMissing => operand.expects_absence = true,
            _ => {}
        }
    }
}

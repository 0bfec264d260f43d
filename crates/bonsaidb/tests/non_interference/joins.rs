//! Random requests with joins. Visible documents refer to hidden ones, and hidden ones to visible ones.

use std::sync::LazyLock;

use bonsaidb::core::document::DocumentId;
use bonsaidb::core::internal::expr::syntax::{
    Edit, Filter, Order, Path, Referrers, Update, parse_paths,
};
use bonsaidb::core::internal::request::page::Page;
use bonsaidb::core::internal::request::query::include::Include;
use bonsaidb::core::internal::request::query::{
    Aggregate, Aggregation, GroupSelection, Projection, Query, values,
};
use bonsaidb::core::internal::request::write::reads::{ClosureRead, Output, QueryRead, Read};
use bonsaidb::core::internal::request::write::{Modification, Mutation, Target};
use bonsaidb::core::internal::request::{Request, Service};
use bonsaidb::core::schema::{Schema, Schematic};
use bonsaidb::core::serialization::Value;
use bonsaidb::core::transaction::Operation;

use super::generate::Generator;
use super::model::Model;
use super::schema::{Kind, Whole};

static SCHEMATIC: LazyLock<Schematic> = LazyLock::new(|| Whole::schematic().unwrap());

fn path(kind: Kind, text: &str) -> Path {
    let mut path = parse_paths(text).unwrap().remove(0);
    SCHEMATIC
        .evaluator(&kind.name())
        .unwrap()
        .resolve_path(&mut path);
    path
}

impl Generator<'_> {
    fn referrers(&mut self, kind: Kind) -> String {
        let parent = if kind == Kind::Issue {
            self.pick(&["", "", "issue."])
        } else {
            "issue."
        };
        let (name, condition) = (
            self.pick(&["issues", "comments"]),
            self.condition(Kind::Issue),
        );
        format!(
            "{parent}referrers({name}, issue).where({})",
            self.pick(&["true", &condition])
        )
    }

    fn joined_number(&mut self, kind: Kind) -> String {
        match self.below(8) {
            0 => "issue.issue.votes".to_owned(),
            // Its error tells the value.
            1 => format!("8 / (issue.votes - {})", self.below(16)),
            2 => format!("{}.count()", self.referrers(kind)),
            3 => format!("{}.order(-title).limit(2).sum(votes)", self.referrers(kind)),
            4 => "coalesce(issue.$id, 3) % 8".to_owned(),
            _ => "issue.votes".to_owned(),
        }
    }

    fn joined_filter(&mut self, kind: Kind) -> Filter {
        let text = match self.below(5) {
            0 => "true".to_owned(),
            1 => format!("{}{}.exists()", self.pick(&["", "!"]), self.referrers(kind)),
            _ => format!(
                "{} {} {}",
                self.joined_number(kind),
                self.pick(&["==", "!=", "<", ">="]),
                self.below(8)
            ),
        };
        let mut filter = text.parse().unwrap();
        SCHEMATIC
            .evaluator(&kind.name())
            .unwrap()
            .resolve_filter(&mut filter);
        filter
    }

    pub fn joined_request(&mut self, kind: Kind) -> Request {
        let mut query = if self.chance(50) {
            self.query(kind)
        } else {
            Query::new(kind.name())
        }
        .and(self.joined_filter(kind));
        let [first, second, third] = [(); 3].map(|()| path(kind, &self.joined_number(kind)));
        query.order.extend(self.maybe(40, |g| Order {
            path: first,
            descending: g.chance(50),
        }));
        let aggregation = Aggregation {
            selection: self.maybe(50, |_| {
                Box::new(GroupSelection {
                    order: Order::parse_list("-count").unwrap(),
                    limit: Some(2),
                    ..GroupSelection::default()
                })
            }),
            ..Aggregation::new(
                vec![second.clone()],
                vec![self.pick(&[Aggregate::Sum, Aggregate::CountDistinct])(
                    third,
                )],
            )
        };
        let include = match kind {
            Kind::Issue => Include::Referrers(
                Vec::new(),
                Referrers::new(kind.name(), vec!["issue".into()]).into(),
            ),
            _ => Include::Targets(path(kind, "issue.issue"), Kind::Issue.name()),
        };
        let projection = Projection::Including(vec![second.clone()], vec![include]);
        match self.below(6) {
            0 => Request::Aggregate(Box::new(query), aggregation),
            1 => Request::Explain(Box::new(query), self.chance(50).then_some(aggregation)),
            2 => {
                let output = self.pick(&[Output::Rows(projection), Output::Groups(aggregation)]);
                let read = QueryRead {
                    query,
                    output,
                    writes: Vec::new(),
                    joined_writes: Vec::new(),
                };
                Request::ClosureRead(Box::new(ClosureRead::first(Read::Query(Box::new(read)))))
            }
            3 => {
                let targets = [
                    Target::Id(self.id(kind)),
                    Target::Ids(self.ids(kind), query.filter.clone()),
                    Target::Query(query),
                ];
                let update = Update::field(vec!["votes".into()], Edit::Assign(second));
                let mut modification =
                    Modification::new(self.pick(&targets), Mutation::Update(update));
                modification.returning = true;
                Request::write(Operation::modify(kind.name(), modification))
            }
            _ => Request::Select(query.select(projection)),
        }
    }
}

/// A path reaches exactly the targets that the model shows.
pub fn compare_targets(user: &dyn Service, model: &Model) {
    let fields = ["issue", "issue.$id"].map(|text| path(Kind::Notice, text));
    let request =
        Request::Select(Query::new(Kind::Notice.name()).select(Projection::Fields(fields.into())));
    for row in Page::try_from(user.call(request).unwrap())
        .unwrap()
        .documents
    {
        let values = values(&row.contents).unwrap();
        let id = DocumentId::from_u64(values[0].deserialize_as().unwrap());
        let is_visible = model
            .visible(Kind::Issue)
            .iter()
            .any(|one| one.header.id == id);
        assert_eq!(values[1] != Value::None, is_visible, "{values:?}");
    }
}

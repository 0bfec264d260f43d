//! Random documents and queries. Documents with even ids are the same in both worlds, and those with odd ids are noise.

use std::sync::LazyLock;

use bonsaidb::core::arc_bytes::serde::Bytes;
use bonsaidb::core::connection::{AccessPolicy, Bound, Range, SerializedQueryKey, Sort};
use bonsaidb::core::document::DocumentId;
use bonsaidb::core::internal::expr::syntax::{Filter, Order, Path, parse_paths};
use bonsaidb::core::internal::request::page::{Position, Selection};
use bonsaidb::core::internal::request::query::SearchQuery;
use bonsaidb::core::internal::request::query::ViewQuery;
use bonsaidb::core::internal::request::query::{Aggregate, Aggregation, Projection, Query};
use bonsaidb::core::schema::{Ref, Schema, ViewName, view};
use bonsaidb::core::serialization::to_vec;
use bonsaidb_testkit::disk::Random;

use super::model::Model;
use super::schema::{Comment, Issue, Kind, Member, Notice, Role, Seal, Team, Whole};

/// The ends of the ranges of ids. The user may join the even teams.
pub const TEAMS: u64 = 7;
pub const IDS: u64 = 40;
const WORDS: [&str; 6] = ["save", "saving", "sand", "crash", "crane", "menu"];

pub struct Generator<'a> {
    pub random: &'a mut Random,
    pub model: &'a Model,
}

impl Generator<'_> {
    pub fn below(&mut self, end: u64) -> u64 {
        self.random.number() % end
    }

    pub fn chance(&mut self, percent: usize) -> bool {
        self.random.chance(percent)
    }

    pub fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len())].clone()
    }

    pub fn maybe<T>(&mut self, percent: usize, item: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.chance(percent).then(|| item(self))
    }

    pub fn several<T>(&mut self, most: u64, mut item: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.below(most + 1)).map(|_| item(self)).collect()
    }

    pub fn kind(&mut self) -> Kind {
        if self.chance(45) {
            Kind::Issue
        } else {
            self.pick(self.model.kinds)
        }
    }

    /// Returns any team, and often one of the user's.
    pub fn team(&mut self) -> u64 {
        let mut teams = Vec::from_iter(self.model.teams());
        teams.push(self.below(TEAMS));
        self.pick(&teams)
    }

    pub fn number(&mut self, kind: Kind) -> u64 {
        match kind {
            Kind::Team | Kind::Profile | Kind::Notice => self.below(TEAMS),
            Kind::Member | Kind::Comment => self.below(IDS / 2),
            Kind::Issue => self.below(IDS),
        }
    }

    pub fn id(&mut self, kind: Kind) -> DocumentId {
        DocumentId::from_u64(self.number(kind))
    }

    pub fn ids(&mut self, kind: Kind) -> Vec<DocumentId> {
        self.several(8, |g| g.id(kind))
    }

    pub fn range<T>(&mut self, mut end: impl FnMut(&mut Self) -> T) -> Range<T> {
        let [start, end] = [(); 2].map(|()| match self.below(5) {
            0 => Bound::Unbounded,
            1 | 2 => Bound::Included(end(self)),
            _ => Bound::Excluded(end(self)),
        });
        Range { start, end }
    }

    fn title(&mut self) -> String {
        self.several(4, |g| g.pick(&WORDS)).join(" ")
    }

    pub fn issue(&mut self, team: u64, user: u64) -> Issue {
        let (title, votes, issue) = (
            self.title(),
            self.below(8),
            self.maybe(40, |g| Ref::new(g.below(IDS))),
        );
        Issue {
            team,
            user,
            title,
            votes,
            issue,
            until: None,
            seal: Seal::default(),
        }
    }

    pub fn contents(&mut self, kind: Kind, team: u64, user: u64, issue: u64) -> Bytes {
        let (title, votes, issue) = (self.title(), self.below(8), Ref::new(issue));
        let role = self.pick(&[Role::Guest, Role::Editor, Role::Owner]);
        let contents = match kind {
            Kind::Team | Kind::Profile => to_vec(&Team { title, votes }),
            Kind::Member => to_vec(&Member {
                user,
                team,
                role,
                title,
                votes,
            }),
            Kind::Issue => to_vec(&self.issue(team, user)),
            Kind::Notice => to_vec(&Notice {
                issue: Some(issue),
                title,
                votes,
            }),
            Kind::Comment => to_vec(&Comment {
                team: Ref::new(team),
                issue,
                title,
                votes,
            }),
        };
        contents.unwrap().into()
    }

    pub fn filter(&mut self, kind: Kind) -> Filter {
        Filter::And(self.several(2, |g| g.condition(kind).parse().unwrap()))
    }

    pub fn condition(&mut self, kind: Kind) -> String {
        let comparison = self.pick(&["==", "==", "!=", "<", "<=", ">", ">="]);
        match self.below(14) {
            0 | 1 => format!("{} {comparison} {}", kind.scope(), self.team()),
            2 | 3 => format!("votes {comparison} {}", self.below(8)),
            4 => format!("$id {comparison} {}", self.number(kind)),
            5 => format!("$id in {:?}", self.several(12, |g| g.number(kind))),
            6 => format!("title {comparison} {:?}", self.pick(&WORDS)),
            7 => format!("title.contains({:?})", self.pick(&WORDS)),
            8 => format!("!({})", self.condition(kind)),
            9 => format!("({} && {})", self.condition(kind), self.condition(kind)),
            // The best index for this does not begin with the scope.
            10 | 11 => format!(r#"(votes in [1, 2, 3, {}] && title < "z")"#, self.below(8)),
            _ => format!("({} || {})", self.condition(kind), self.condition(kind)),
        }
    }

    fn path(&mut self, kind: Kind) -> Path {
        parse_paths(self.pick(&["votes", "votes", "title", "$id", kind.scope()]))
            .unwrap()
            .remove(0)
    }

    pub fn query(&mut self, kind: Kind) -> Query {
        let mut query = Query::new(kind.name()).and(self.filter(kind));
        query.order = self.several(2, |g| Order {
            path: g.path(kind),
            descending: g.chance(50),
        });
        (query.skip, query.limit) = (self.chance(10).into(), self.maybe(40, |g| g.below(5)));
        (query.require_index, query.skip_unreadable) = (self.chance(10), self.chance(25));
        (query.scan_budget, query.pauses_at_budget) =
            (self.maybe(40, |g| g.below(12)), self.chance(50));
        query.search = self.maybe(if kind == Kind::Issue { 25 } else { 4 }, |g| {
            Box::new(g.search())
        });
        query
    }

    pub fn search(&mut self) -> SearchQuery {
        let mut search = SearchQuery::new(self.pick(&[
            "save",
            "sa*",
            "cra",
            "menu OR sand",
            "crash -menu",
            "\"save menu\"",
        ]));
        search.has_exclusions = true;
        (search.as_you_type, search.is_paged, search.snippet_words) =
            (self.chance(50), self.chance(50), self.pick(&[0, 3]));
        search
    }

    pub fn projection(&mut self, kind: Kind) -> Projection {
        match self.below(5) {
            0 => Projection::Headers,
            1 => Projection::Fields(self.several(2, |g| g.path(kind))),
            2 => Projection::Group(Box::new(self.aggregation(kind))),
            _ => Projection::Documents,
        }
    }

    pub fn aggregation(&mut self, kind: Kind) -> Aggregation {
        let functions = [
            Aggregate::Sum,
            Aggregate::Min,
            Aggregate::Max,
            Aggregate::Average,
        ];
        let mut aggregates = self.several(1, |g| g.pick(&functions)(vec!["votes".into()]));
        aggregates.push(Aggregate::Count);
        Aggregation::new(self.several(1, |g| g.path(kind)), aggregates)
    }

    pub fn view_query(&mut self) -> ViewQuery {
        static VIEWS: LazyLock<Vec<ViewName>> = LazyLock::new(|| {
            let mut all = Whole::schematic()
                .unwrap()
                .views()
                .map(view::Serialized::view_name)
                .collect::<Vec<_>>();
            all.sort();
            all
        });
        let likely = VIEWS
            .iter()
            .filter(|view| view.name.as_ref().starts_with("by-team"))
            .cloned()
            .collect::<Vec<_>>();
        let views = if self.chance(60) { &likely } else { &*VIEWS };
        let (view, team) = (self.pick(views), self.team());
        let key = |g: &mut Self| {
            let team = if g.chance(85) { team } else { team + 1 };
            let mut key = [team, g.below(9)].map(u64::to_be_bytes).concat();
            key.truncate(g.pick(&[7, 8, 8, 16, 16, 16, 16]));
            Bytes::from(key)
        };
        let [start, end] = [team, team + 1].map(|team| Bytes::from(team.to_be_bytes().to_vec()));
        let keys = self.maybe(90, |g| match g.below(6) {
            0 => SerializedQueryKey::Matches(key(g)),
            1 => SerializedQueryKey::Multiple(g.several(4, key)),
            2 => SerializedQueryKey::Multiple(g.several(30, |g| {
                [g.below(TEAMS), g.below(8)]
                    .map(u64::to_be_bytes)
                    .concat()
                    .into()
            })),
            3 => SerializedQueryKey::Range(g.range(key)),
            _ => SerializedQueryKey::Range(Range {
                start: Bound::Included(start),
                end: g.pick(&[Bound::Included, Bound::Excluded, Bound::Excluded])(end),
            }),
        });
        ViewQuery {
            order: self.pick(&[Sort::Ascending, Sort::Descending]),
            limit: self.maybe(25, |g| g.pick(&[1, 3])),
            skip_unreadable: self.chance(30),
            ..ViewQuery::new(
                &view,
                keys,
                self.pick(&[AccessPolicy::UpdateBefore, AccessPolicy::NoUpdate]),
            )
        }
    }

    pub fn position(&mut self) -> Position {
        let mut key = [self.team(), self.below(9)].map(u64::to_be_bytes).concat();
        key.truncate(self.pick(&[7, 8, 16, 16]));
        Position {
            key: key.into(),
            id: self.id(Kind::Issue),
            taken: 1,
        }
    }

    pub fn selection(&mut self, kind: Kind) -> Selection {
        match self.below(3) {
            0 => Selection::documents(
                &kind.name(),
                self.range(|g| g.id(kind)),
                self.pick(&[Sort::Ascending, Sort::Descending]),
                self.maybe(30, |g| g.pick(&[0, 1, 3])),
                self.chance(50),
            ),
            1 => Selection::Mappings {
                query: self.view_query(),
                with_documents: self.chance(50),
            },
            _ => self.query(kind).select(self.projection(kind)),
        }
    }
}

//! Random sites, each twice: whole and with a history, and with only what a model lets one reader see. The reader's answers, scores and
//! counters are the same in both, and the rows are those that a handle without rules finds in the second.

use std::collections::BTreeMap;

use bonsaidb_core::find::Findable;
use bonsaidb_core::internal::request::write::Write;
use bonsaidb_core::internal::request::{Request, Service};
use bonsaidb_core::schema::{Ref, SerializedCollection};
use bonsaidb_core::search::Searchable;
use bonsaidb_core::transaction::Operation;
use bonsaidb_local::Database;
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;

use super::{ANN, Comment, Like, Member, Recipe, comment, open_listing};

const IDS: u64 = 60;
const WORDS: [&str; 4] = ["soup", "pea soup", "cake", "soup and cake"];

struct World {
    recipes: BTreeMap<u64, Recipe>,
    comments: BTreeMap<u64, Comment>,
    likes: BTreeMap<u64, Like>,
}

impl World {
    fn random(random: &mut Random) -> Self {
        let (mut recipes, mut comments, mut likes) =
            (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for id in 0..IDS {
            let [title, text] = [(); 2].map(|()| WORDS[random.below(4)].to_owned());
            let mut below = |end: u64| random.below(end.try_into().unwrap()) as u64;
            recipes.insert(
                id,
                Recipe {
                    title,
                    author: below(3),
                    home: below(5).checked_sub(1),
                    public: below(3) == 0,
                    draft: below(4) == 0,
                },
            );
            let state = if below(4) == 0 { "held" } else { "shown" }.into();
            comments.insert(
                id,
                Comment {
                    text,
                    state,
                    ..comment(below(IDS / 3), below(4))
                },
            );
            likes.insert(
                id,
                Like {
                    comment: Ref::new(below(IDS)),
                    see_also: Some(Ref::new(below(IDS))),
                },
            );
        }
        Self {
            recipes,
            comments,
            likes,
        }
    }

    /// The model of the rules. Ann is a member of the homes 0 and 1.
    fn retain_visible(&mut self, user: Option<u64>) {
        self.recipes.retain(|_, one| {
            let is_member = user.is_some() && one.home.is_some_and(|home| home < 2);
            (!one.draft && (one.public || is_member)) || Some(one.author) == user
        });
        self.comments.retain(|_, one| {
            Some(one.author) == user
                || (one.state == "shown" && self.recipes.contains_key(one.recipe.id()))
        });
        self.likes
            .retain(|_, one| self.comments.contains_key(one.comment.id()));
    }

    fn store(&self, db: &Database) {
        fn all<C: SerializedCollection<Contents = C, PrimaryKey = u64>>(
            db: &Database,
            all: &BTreeMap<u64, C>,
        ) {
            for (id, one) in all {
                let write = Write {
                    unchecked_references: vec![C::collection_name()],
                    ..Operation::overwrite_serialized::<C, _>(id, one)
                        .unwrap()
                        .into()
                };
                db.call(Request::Write(write)).unwrap();
            }
        }
        all(
            db,
            &[0, 1].map(|home| (home, Member { user: ANN, home })).into(),
        );
        all(db, &self.recipes);
        all(db, &self.comments);
        all(db, &self.likes);
    }
}

/// Returns the answers, and the plans with their counters.
fn ask(db: &Database) -> [Vec<String>; 2] {
    let (mut answers, mut plans) = (Vec::new(), Vec::new());
    macro_rules! answer {
        ($result:expr) => {
            answers.push(format!("{}: {:?}", stringify!($result), $result.unwrap()))
        };
    }
    macro_rules! query {
        ($query:expr) => {
            let ids = $query
                .documents()
                .unwrap()
                .into_iter()
                .map(|one| one.header.id);
            answers.push(format!("{} {:?}", stringify!($query), Vec::from_iter(ids)));
            answer!($query.count());
            let plan = $query.explain().unwrap();
            plans.push(format!(
                "{} {:?}",
                stringify!($query),
                (plan.steps, plan.entries_read, plan.documents_read)
            ));
        };
    }
    let (recipes, comments, likes) = (|| Recipe::find(db), || Comment::find(db), || Like::find(db));
    query!(recipes());
    query!(recipes().order_by(|r| r.title.desc()).limit(5));
    query!(recipes().filter(|r| r.title.eq("soup") | r.author.eq(2)));
    query!(recipes().filter(|r| r.home.is_none()));
    query!(recipes().filter(|r| r.public.eq(false)));
    query!(
        recipes()
            .filter(|r| r.public.eq(true) & r.draft.eq(false))
            .order_by(|r| r.title)
            .limit(3)
    );
    query!(recipes().filter(|r| r.referrers::<Comment>(|c| c.recipe).exists()));
    query!(recipes().filter(|r| r.referrers::<Like>(|l| l.see_also).exists()));
    query!(comments());
    query!(comments().order_by(|c| c.text.desc()).limit(3));
    query!(comments().filter(|c| c.text.eq("soup") | c.recipe.eq(2)));
    query!(comments().filter(|c| c.recipe.title.eq("cake")));
    query!(comments().order_by(|c| c.recipe.title).limit(4));
    query!(comments().filter(|c| c.recipe.author.eq(ANN)));
    query!(likes().filter(|l| l.comment.recipe.eq(3)));
    query!(likes());
    query!(likes().filter(|l| l.comment.recipe.title.eq("soup")));
    query!(likes().filter(|l| l.comment.text.eq("soup")).limit(2));
    answer!(recipes().group_by(|r| r.author).count());
    answer!(
        comments()
            .select(|c| c.referrers::<Like>(|l| l.comment).count())
            .rows()
    );
    for id in 0..8 {
        query!(recipes().filter(|r| r.home.eq(Some(id))));
        query!(recipes().filter(|r| r.author.ge(id) & r.title.eq("soup")));
        query!(comments().filter(|c| c.recipe.eq(id)));
        query!(comments().filter(|c| c.author.eq(id)));
        answer!(Like::get(&id, db).map(|like| like.is_some()));
        answer!(Comment::list(id..=id, db).count());
        answer!(Recipe::list(id..3 * id, db).count());
        answer!(
            Recipe::search(db, "soup")
                .filter(|r| r.home.eq(Some(id)))
                .count()
        );
        answer!(
            Comment::search(db, "soup")
                .filter(|c| c.recipe.eq(id))
                .count()
        );
    }
    for text in WORDS {
        answer!(scores(Recipe::search(db, text).hits()));
        answer!(scores(Comment::search(db, text).hits()));
    }
    [answers, plans]
}

fn scores<C: SerializedCollection<PrimaryKey = u64>>(
    hits: bonsaidb_core::Result<Vec<bonsaidb_core::search::Hit<C>>>,
) -> bonsaidb_core::Result<Vec<(u64, f32)>> {
    Ok(hits?
        .iter()
        .map(|hit| (hit.document.header.id, hit.score))
        .collect())
}

#[test]
fn hidden_documents_change_no_answer_and_no_counter() {
    with_seeds(3, |seed| {
        let readers = [(Some(ANN), 1), (None, 3)];
        for ((user, reader), listed) in readers
            .into_iter()
            .flat_map(|one| [(one, 10_000), (one, 4)])
        {
            let open = || open_listing(listed);
            let (whole, visible, random) = (open(), open(), &mut Random::new(seed));
            World::random(random).store(&whole[0]);
            ask(&whole[reader]);
            let mut world = World::random(random);
            world.store(&whole[0]);
            world.retain_visible(user);
            world.store(&visible[0]);
            let ([answers, plans], [quiet_answers, quiet_plans], [expected, _]) =
                (ask(&whole[reader]), ask(&visible[reader]), ask(&visible[0]));
            for (found, expected) in [
                (&answers, &expected),
                (&quiet_answers, &expected),
                (&plans, &quiet_plans),
            ] {
                found
                    .iter()
                    .zip(expected)
                    .for_each(|(found, expected)| assert_eq!(found, expected, "{user:?} {listed}"));
            }
        }
    });
}

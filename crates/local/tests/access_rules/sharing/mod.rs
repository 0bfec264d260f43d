//! Private, shared and public documents, and those that follow a parent.

mod many_parents;
mod non_interference;
mod rollbacks;
mod writes;

use bonsaidb_core::access::{Audience, statements};
use bonsaidb_core::permissions::{Statement, bonsai::SCAN_BUDGET};
use bonsaidb_core::schema::{Collection, Ref, Schema};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

use super::fixture::{ANN, BOB, session_of};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, home)]
struct Member {
    user: u64,
    home: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Collection)]
#[collection(name = "recipes")]
#[access(scope = home, members = Member, write = user(author), move = user(author))]
#[access(read = user(author) | member.when(!draft) | anyone.when(public && !draft))]
#[index(lower(title))]
#[index(public, draft, title)]
#[search(title)]
struct Recipe {
    title: String,
    author: u64,
    home: Option<u64>,
    public: bool,
    draft: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "comments")]
#[access(read = parent(recipe).when(state == "shown") | user(author))]
#[access(write = user(author), delete = user(author) | parent(recipe))]
#[index(text)]
#[search(text)]
struct Comment {
    text: String,
    state: String,
    author: u64,
    #[references(on_delete = cascade)]
    recipe: Ref<Recipe>,
}

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "likes")]
#[access(read = parent(comment), create = users)]
struct Like {
    #[references(on_delete = cascade)]
    comment: Ref<Comment>,
    #[references(on_delete = clear)]
    see_also: Option<Ref<Recipe>>,
}

#[derive(Schema)]
#[schema(name = "site", collections = [Member, Recipe, Comment, Like])]
struct Site;

/// Returns the database without a session, and as Ann, Bob and a visitor have it.
fn open() -> [Database; 4] {
    open_listing(10_000)
}

/// Like [`open`], where a query lists at most so many `parents`.
fn open_listing(parents: u64) -> [Database; 4] {
    let mut configuration = StorageConfiguration::default().memory_only();
    configuration.scan_budget = 100 * parents;
    let db = Database::open::<Site>(configuration).unwrap();
    let permissions = |audience| {
        let mut all = statements(db.schematic(), "default", audience);
        all.push(Statement::for_any().with(SCAN_BUDGET, 1_000_000_u64));
        all.into()
    };
    let [ann, bob] =
        [ANN, BOB].map(|user| session_of::<Site>(&db, user, permissions(Audience::Users)));
    let visitor = db
        .with_effective_permissions(permissions(Audience::Anonymous))
        .unwrap();
    [db, ann, bob, visitor]
}

fn comment(recipe: u64, author: u64) -> Comment {
    Comment {
        text: "tasty".into(),
        state: "shown".into(),
        author,
        recipe: Ref::new(recipe),
    }
}

fn soup(public: bool) -> Recipe {
    Recipe {
        title: "soup".into(),
        author: ANN,
        public,
        ..Recipe::default()
    }
}

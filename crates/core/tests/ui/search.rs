//! Compile-fail cases for `#[search(..)]`.

use bonsaidb_core::connection::Connection;
use bonsaidb_core::field::Fields;
use bonsaidb_core::schema::Collection;
use bonsaidb_core::search::Searchable;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Fields)]
struct Author {
    name: String,
    age: u8,
}

#[derive(Serialize, Deserialize)]
struct Opaque {
    name: String,
}

macro_rules! collections {
    ($($(#$attribute:tt)* $name:ident;)*) => {$(
        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "issues")]
        $(#$attribute)*
        struct $name {
            title: String,
            votes: Vec<u32>,
            author: Author,
            readers: Vec<Author>,
            opaque: Opaque,
            #[serde(skip)]
            cache: String,
        }
    )*};
}

collections! {
    #[search(titel)] Misspelt;
    #[search(author.nam)] MisspeltNested;
    #[search(opaque.name)] WithoutPaths;
    #[search(title, votes, author.age)] NoText;
    #[search(readers.name)] InList;
    #[search(cache)] Skipped;
    #[search(title, language = klingon)] UnknownLanguage;
    #[search(title, language = english, language = german)] TwoLanguages;
    #[search(title ^ 0)] Zero;
    #[search(title ^ 0.125)] TooPrecise;
    #[search(title ^ 1001)] TooHeavy;
    #[search(title ^ -1)] Negative;
    #[search(title = 3)] UnknownOption;
    #[search(title * 3)] OtherOperator;
    #[search(title, title)] Repeated;
    #[search(a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)] TooMany;
    #[search(title)] #[search(author.name)] TwoAttributes;
    #[search(language = english)] Empty;
    #[search(title, within = author)] NoKey;
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "misplaced")]
struct Misplaced {
    #[search]
    title: String,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "tuples")]
#[search(title)]
struct Tuple(String);

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "plain")]
struct Plain;

fn searches(db: impl Connection) {
    // The mistake in the attribute causes no second error.
    let _ = Misspelt::search(&db, "word");
    let _ = Plain::search(&db, "word");
}

fn main() {}

//! An example of a unique index and a multi-valued index: bookmarks with unique URLs and counted tags.

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "bookmarks")]
#[index(url, unique)]
#[index(each(tags))]
struct Bookmark {
    url: String,
    title: String,
    tags: Vec<String>,
}

/// Stores a bookmark. If there is one with this address, it gets the new tags as well.
fn save(db: &Database, url: &str, title: &str, tags: &[&str]) -> Result<(), bonsaidb::core::Error> {
    db.transact(|tx| {
        let new = Bookmark {
            url: url.to_owned(),
            title: title.to_owned(),
            tags: Vec::new(),
        };
        let mut bookmark = Bookmark::get_or_insert(tx).by(|b| b.url).one(new)?.document;
        let all = &mut bookmark.contents.tags;
        all.extend(tags.iter().map(ToString::to_string));
        all.sort();
        all.dedup();
        bookmark.update(tx)
    })
}

fn main() -> Result<(), bonsaidb::core::Error> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let db = Database::open::<Bookmark>(StorageConfiguration::new(folder.path()))?;
    save(
        &db,
        "https://www.rust-lang.org",
        "Rust",
        &["rust", "language"],
    )?;
    save(&db, "https://docs.rs", "Docs.rs", &["rust", "docs"])?;
    save(&db, "https://docs.rs", "Docs.rs", &["crates"])?;

    let rust = Bookmark::find(&db).filter(|b| b.tags.contains("rust"));
    for bookmark in rust.clone().documents()? {
        println!("{}: {}", bookmark.contents.title, bookmark.contents.url);
    }
    // The index has the count of each tag.
    for tag in Bookmark::by_tags(&db).reduce_grouped()? {
        println!("#{} ({})", tag.key, tag.value);
    }
    assert_eq!(Bookmark::find(&db).count()?, 2);
    assert_eq!(rust.count()?, 2);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

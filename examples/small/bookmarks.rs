//! An example of a unique index and a multi-valued index: bookmarks with unique URLs and counted tags.

use bonsaidb::core::schema::{Collection, SerializedCollection};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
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
    let tags = tags.iter().map(ToString::to_string);
    if let Some(mut known) = Bookmark::by_url(db).with_key(url).document()? {
        let is_new = |tag: &String| !known.contents.tags.contains(tag);
        let new = tags.filter(is_new).collect::<Vec<_>>();
        known.contents.tags.extend(new);
        return known.update(db);
    }
    Bookmark {
        url: url.to_owned(),
        title: title.to_owned(),
        tags: tags.collect(),
    }
    .push_into(db)?;
    Ok(())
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

    for bookmark in Bookmark::by_tags(&db).with_key("rust").documents()? {
        println!("{}: {}", bookmark.contents.title, bookmark.contents.url);
    }
    for tag in Bookmark::by_tags(&db)
        .with_key_prefix("c")
        .reduce_grouped()?
    {
        println!("#{} ({})", tag.key, tag.value);
    }
    assert_eq!(Bookmark::by_url(&db).count()?, 2);
    assert_eq!(Bookmark::by_tags(&db).with_key("rust").count()?, 2);
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

//! An example of a backup, and of restoring one database under another name.
//!
//! `cargo run -p small-examples --bin backup`

use std::error::Error;
use std::path::Path;

use bonsaidb::local::RestoreOptions;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "recipes")]
struct Recipe {
    title: String,
}

fn open(data: &Path) -> Result<Storage, Box<dyn Error>> {
    let configuration = StorageConfiguration::new(data)
        .with_schema::<Recipe>()?
        .on_backup_progress(|progress| {
            if progress.is_complete {
                println!("{}: {} copied", progress.database, progress.copied);
            }
        });
    Ok(Storage::open(configuration)?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let folder = tempfile::tempdir()?;
    let storage = open(&folder.path().join("data"))?;
    let kitchen = storage.create_database::<Recipe>("kitchen", true)?;
    for title in ["Bread", "Soup", "Pancakes"] {
        let title = title.to_owned();
        Recipe { title }.push_into(&kitchen)?;
    }

    // One folder per day keeps the earlier backups. Writes may continue during a backup.
    let monday = folder.path().join("monday");
    storage.backup(&monday)?;

    let mut soup = Recipe::get(&2, &kitchen)?.ok_or("no soup")?;
    "Soap".clone_into(&mut soup.contents.title);
    soup.update(&kitchen)?;

    // Restore one database under another name, to copy documents from it.
    let options = RestoreOptions::default()
        .only("kitchen")
        .rename("kitchen", "kitchen-monday");
    storage.restore_with(&monday, &options)?;
    let before = storage.database::<Recipe>("kitchen-monday")?;
    soup.contents = Recipe::get(&2, &before)?.ok_or("no soup")?.contents;
    soup.update(&kitchen)?;
    storage.delete_database("kitchen-monday")?;

    // Or restore everything, for example on another machine.
    let other = open(&folder.path().join("other"))?;
    other.restore(&monday)?;
    for recipe in Recipe::find(&other.database::<Recipe>("kitchen")?).documents()? {
        println!("{}", recipe.contents.title);
    }
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

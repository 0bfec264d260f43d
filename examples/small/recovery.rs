//! An example of salvaging a corrupt database. `docs/operations/damage.md` explains the output.
//!
//! `cargo run -p small-examples --bin recovery [FOLDER]`

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "recipes")]
struct Recipe {
    name: String,
    text: String,
}

fn configuration(folder: &Path) -> Result<StorageConfiguration, Box<dyn Error>> {
    Ok(StorageConfiguration::new(folder).with_schema::<Recipe>()?)
}

/// Simulates disk corruption: overwrites the bytes at a text in a file.
fn damage(file: &Path, text: &str, length: usize) -> Result<(), Box<dyn Error>> {
    let mut bytes = fs::read(file)?;
    let mut texts = bytes.windows(text.len());
    let start = texts.position(|found| found == text.as_bytes());
    let start = start.ok_or("the text is not there")?;
    bytes[start..start + length].fill(0);
    Ok(fs::write(file, bytes)?)
}

fn main() -> Result<(), Box<dyn Error>> {
    let temporary = tempfile::tempdir()?;
    let folder = std::env::args().nth(1).map(PathBuf::from);
    damage_and_recover(&folder.unwrap_or_else(|| temporary.path().join("kitchen")))
}

fn damage_and_recover(folder: &Path) -> Result<(), Box<dyn Error>> {
    let storage = Storage::open(configuration(folder)?)?;
    let kitchen = storage.create_database::<Recipe>("kitchen", true)?;
    let recipes = (1..=1_000).map(|number| Recipe {
        name: format!("Soup {number}"),
        text: "Chop everything, and cook it until it is soft. ".repeat(5),
    });
    Recipe::push_all(recipes, &kitchen)?;
    drop(kitchen);
    storage.close()?;

    let file = folder.join("kitchen/data.btree");
    damage(&file, "Soup 500", 20)?;
    println!("A few bytes are damaged, and all else can be used:");
    let storage = Storage::open(configuration(folder)?)?;
    for problem in storage.verify()? {
        println!("  {problem}");
    }
    storage.close()?;

    damage(&file, "BonsaiDb", 4_096)?;
    println!("The beginning of the file is damaged:");
    let storage = Storage::open(configuration(folder)?)?;
    if let Err(error) = storage.database::<Recipe>("kitchen") {
        println!("  {error}");
    }
    storage.close()?;

    println!("What can be read is saved:");
    let recovered = bonsaidb::maintenance::recover_database(configuration(folder)?, "kitchen")?;
    println!("{recovered}");

    let storage = Storage::open(configuration(folder)?)?;
    let kitchen = storage.database::<Recipe>("kitchen")?;
    let (count, problems) = (Recipe::find(&kitchen).count()?, storage.verify()?.len());
    println!("It opens again, with {count} recipes and {problems} problems.");
    Ok(())
}

#[test]
fn runs() {
    damage_and_recover(tempfile::tempdir().unwrap().path()).unwrap();
}

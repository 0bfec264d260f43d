//! An example of encryption at rest and key rotation.
//!
//! `cargo run -p small-examples --bin encryption`

use std::error::Error;
use std::fs;
use std::path::Path;

use bonsaidb::core::document::KeyId;
use bonsaidb::local::vault::LocalVaultKeyStorage;
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};

/// Without the feature `encryption`, nothing could be written to this collection.
#[derive(Debug, Serialize, Deserialize, Collection)]
#[collection(name = "diary", encryption_key = Some(KeyId::Master))]
struct Entry {
    text: String,
}

fn open(data: &Path, keys: &Path) -> Result<Storage, Box<dyn Error>> {
    // Keep this key on another disk or machine: it decrypts all data.
    let vault_key = LocalVaultKeyStorage::new(keys)?;
    let configuration = StorageConfiguration::new(data)
        .with_schema::<Entry>()?
        .vault_key_storage(vault_key);
    Ok(Storage::open(configuration)?)
}

/// Whether some file below a folder has a text in it.
fn contains_plaintext(text: &str, folder: &Path) -> Result<bool, Box<dyn Error>> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let is_found = if path.is_dir() {
            contains_plaintext(text, &path)?
        } else {
            let bytes = fs::read(&path)?;
            bytes
                .windows(text.len())
                .any(|bytes| bytes == text.as_bytes())
        };
        if is_found {
            return Ok(true);
        }
    }
    Ok(false)
}

fn main() -> Result<(), Box<dyn Error>> {
    let folder = tempfile::tempdir()?;
    let [data, keys] = ["data", "keys"].map(|name| folder.path().join(name));

    let storage = open(&data, &keys)?;
    let diary = storage.create_database::<Entry>("diary", true)?;
    let text = "I have hidden the cake behind the encyclopedia.".to_owned();
    let entry = Entry { text }.push_into(&diary)?;
    let is_found = contains_plaintext(&entry.contents.text, &data)?;
    println!("In the files: {}", if is_found { "yes" } else { "no" });

    // Suppose that the keys were leaked.
    storage.change_vault_key()?;
    storage.change_master_key()?;
    diary.compact()?; // Compaction also rotates the file's key.
    drop(diary);
    storage.close()?;

    match open(&data, &folder.path().join("other-keys")) {
        Ok(_) => println!("Opened without its key!"),
        Err(error) => println!("Without its key: {error}"),
    }
    let diary = open(&data, &keys)?.database::<Entry>("diary")?;
    for entry in Entry::find(&diary).documents()? {
        println!("With it: {}", entry.contents.text);
    }
    Ok(())
}

#[test]
fn runs() {
    main().unwrap();
}

//! An example of file (blob) storage: create, seek, read, append and delete.

use std::io::{Read, Seek, SeekFrom, Write};

use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?; // a real program uses a permanent path
    let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path()))?;

    // Created together with its first contents. Folders need not be created.
    let mut file = BonsaiFiles::build("/ships/log.txt")
        .contents(b"Monday: calm.\n")
        .create(&db)?;
    file.append(b"Tuesday: a storm.\n")?;

    // A reader of the current contents.
    let mut contents = file.contents()?;
    println!("{} has {} bytes:", file.path(), contents.len());
    println!("{}", contents.to_string()?);
    contents.seek(SeekFrom::Start(8))?;
    let mut word = [0; 4];
    contents.read_exact(&mut word)?;
    assert_eq!(&word, b"calm");

    // A buffered writer appends one mebibyte at a time.
    let mut writer = file.append_buffered();
    for day in 3..=100_000 {
        writeln!(writer, "Day {day}: nothing in sight.")?;
    }
    writer.flush()?;
    drop(writer);
    println!("Now it has {} bytes.", file.len()?);

    file.delete()?;
    assert!(BonsaiFiles::load("/ships/log.txt", &db)?.is_none());
    Ok(())
}

#[test]
fn it_runs() {
    main().unwrap();
}

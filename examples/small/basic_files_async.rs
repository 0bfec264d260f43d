//! An example of file (blob) storage with Tokio's async I/O traits.

use std::io::SeekFrom;

use bonsaidb::files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb::local::AsyncDatabase;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use tokio::io::{AsyncReadExt, AsyncSeekExt, AsyncWriteExt};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?; // a real program uses a permanent path
    let db = AsyncDatabase::open::<FilesSchema>(StorageConfiguration::new(folder.path())).await?;

    // Created together with its first contents. Folders need not be created.
    let mut file = BonsaiFiles::build("/ships/log.txt")
        .contents(b"Monday: calm.\n")
        .create_async(&db)
        .await?;
    file.append(b"Tuesday: a storm.\n").await?;

    // A reader of the current contents.
    let mut contents = file.contents().await?;
    println!("{} has {} bytes:", file.path(), contents.len());
    println!("{}", contents.to_string().await?);
    AsyncSeekExt::seek(&mut contents, SeekFrom::Start(8)).await?;
    let mut word = [0; 4];
    contents.read_exact(&mut word).await?;
    assert_eq!(&word, b"calm");

    // A buffered writer appends one mebibyte at a time.
    let mut writer = file.append_buffered();
    for day in 3..=100_000 {
        let line = format!("Day {day}: nothing in sight.\n");
        writer.write_all(line.as_bytes()).await?;
    }
    writer.flush().await?;
    drop(writer);
    println!("Now it has {} bytes.", file.len().await?);

    file.delete().await?;
    let gone = BonsaiFiles::load_async("/ships/log.txt", &db).await?;
    assert!(gone.is_none());
    Ok(())
}

#[test]
fn it_runs() {
    main().unwrap();
}

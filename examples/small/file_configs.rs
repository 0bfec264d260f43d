//! An example of two file (blob) stores in one database, with a hand-written schema: photos with captions, and plain
//! files.

use bonsaidb::core::Error;
use bonsaidb::core::schema::{CollectionName, Qualified, Schema, SchemaName, Schematic};
use bonsaidb::files::{BonsaiFiles, FileConfig};
use bonsaidb::local::Database;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use serde::{Deserialize, Serialize};

#[derive(Debug)]
struct Album;

impl Schema for Album {
    fn schema_name() -> SchemaName {
        SchemaName::private("album")
    }

    fn define_collections(schema: &mut Schematic) -> Result<(), Error> {
        BonsaiFiles::register_collections(schema)?;
        Photos::register_collections(schema)
    }
}

/// The expansion of
/// `#[file_config(metadata = Caption, files_name = "photos", blocks_name = "photo-blocks")]`.
#[derive(Debug)]
struct Photos;

impl FileConfig for Photos {
    type Metadata = Caption;

    const BLOCK_SIZE: usize = 65_536;

    fn files_name() -> CollectionName {
        CollectionName::private("photos")
    }

    fn blocks_name() -> CollectionName {
        CollectionName::private("photo-blocks")
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Caption {
    text: String,
    stars: u8,
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?; // a real program uses a permanent path
    let db = Database::open::<Album>(StorageConfiguration::new(folder.path()))?;

    let caption = Caption {
        text: "The sea".to_owned(),
        stars: 3,
    };
    let mut photo = Photos::build_with_metadata("/sea.jpg", caption)
        .contents(b"..")
        .create(&db)?;
    // The same path, among other files.
    BonsaiFiles::build("/sea.jpg").create(&db)?;

    photo.metadata_mut().stars = 5;
    photo.update_metadata()?;
    for photo in Photos::list("/", &db)? {
        println!("{}: {:?}", photo.path(), photo.metadata());
    }
    assert_eq!(Photos::stats(&db)?.total_bytes, 2);
    assert_eq!(BonsaiFiles::stats(&db)?.total_bytes, 0);
    Ok(())
}

#[test]
fn it_runs() {
    main().unwrap();
}

//! The `export` command: writes collections as JSON lines.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use bonsaidb_http::gateway::{Body, NDJSON};
use clap::Args;
use indicatif::HumanCount;

use crate::failure::{DAMAGED, USAGE, failure};
use crate::target::{Target, get, items};

/// Writes collections to files.
#[derive(Args, Clone, Debug)]
pub(super) struct Export {
    /// The collections; defaults to all. Without `--to`, a single one is printed
    collections: Vec<String>,
    /// The folder, in which each collection gets a file
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
}

#[derive(Default)]
struct Counts {
    documents: u64,
    unreadable: u64,
}

impl Export {
    pub async fn execute(self, target: &Target, database: &str) -> Result<()> {
        let collections = match self.collections.as_slice() {
            [] => {
                let description = target
                    .request_json(get(["db", database]).with_query("brief", "true"))
                    .await?;
                let all = items(&description["collections"]);
                let names = all.filter_map(|one| one["name"].as_str().map(str::to_owned));
                names.collect()
            }
            _ => self.collections,
        };
        if self.to.is_none() && collections.len() != 1 {
            let text = "there are several collections: specify an output folder with `--to`";
            return Err(failure(USAGE, text));
        }
        // Damage in one collection must not stop the export of the others.
        let mut damage = Vec::new();
        for collection in collections {
            let counts = match &self.to {
                Some(folder) => write_file(target, database, &collection, folder).await?,
                None => write(target, database, &collection, &mut io::stdout()).await?,
            };
            if counts.unreadable > 0 {
                damage.push(format!("{} documents of `{collection}`", counts.unreadable));
            }
        }
        if damage.is_empty() {
            return Ok(());
        }
        let text = format!(
            "{} cannot be read, and were exported as error lines: see docs/operations/damage.md",
            damage.join(" and ")
        );
        Err(failure(DAMAGED, text))
    }
}

/// Writes the file of a collection. It ends in `.part` unless it has every document.
async fn write_file(
    target: &Target,
    database: &str,
    collection: &str,
    folder: &Path,
) -> Result<Counts> {
    fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
    let mut path = folder.join(format!("{collection}.jsonl.part"));
    let file = File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
    let mut file = BufWriter::new(file);
    let counts = write(target, database, collection, &mut file).await?;
    file.into_inner()?.sync_all()?;
    if counts.unreadable == 0 {
        fs::rename(&path, path.with_extension(""))?;
        path.set_extension("");
    }
    eprintln!(
        "{}  {} documents",
        path.display(),
        HumanCount(counts.documents)
    );
    Ok(counts)
}

/// Writes the documents of a collection from one snapshot.
async fn write(
    target: &Target,
    database: &str,
    collection: &str,
    file: &mut (impl Write + Send),
) -> Result<Counts> {
    let request = get(["db", database, "docs", collection]).with_header("accept", NDJSON);
    let mut counts = Counts::default();
    let Body::Stream(mut chunks) = target.request(request).await?.body else {
        return Ok(counts);
    };
    while let Some(chunk) = chunks.next().await? {
        for line in chunk
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.is_empty())
        {
            // Only readable documents have a revision. Quotes within strings are escaped.
            if str::from_utf8(line).is_ok_and(|line| line.contains(r#","rev":""#)) {
                counts.documents += 1;
            } else {
                counts.unreadable += 1;
            }
        }
        match file.write_all(&chunk) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(counts),
            written => written?,
        }
    }
    file.flush()?;
    Ok(counts)
}

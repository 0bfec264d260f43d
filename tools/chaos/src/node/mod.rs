//! The database server that each node of the cluster under test runs. A rolling upgrade starts other builds of it, so
//! its arguments must stay compatible.

mod slow_disk;

use std::path::PathBuf;
use std::sync::Arc;
use std::{io, process, thread};

use bonsaidb::AnyServerConnection;
use bonsaidb::cli::{CommandLine, NoSubcommand};
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::permissions::Permissions;
use bonsaidb::local::config::Builder;
use bonsaidb::server::{NoBackend, ServerConfiguration};

use self::slow_disk::SlowFolder;
use crate::bench::{Blob, InProcess, ReadStatus};
use crate::schema;

/// Small enough for checkpoints and WAL rotations in a short run.
const SMALL_BYTES: usize = 256 << 10;

#[derive(clap::Args)]
pub struct Options {
    /// The release of the schema
    #[arg(long, default_value_t = 1)]
    release: u8,
    /// Use small memtables and log segments, and delay each sync by the milliseconds in FOLDER.delay
    #[arg(long)]
    faulty: bool,
    /// Exit when standard input closes, so that no server outlives its test
    #[arg(long)]
    supervised: bool,
    /// The storage
    folder: PathBuf,
    /// A command of `bonsaidb`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<String>,
}

pub async fn run(mut options: Options) -> anyhow::Result<()> {
    if options.supervised {
        thread::spawn(|| {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            process::exit(1);
        });
    }
    let mut arguments = vec!["node".to_owned()];
    arguments.append(&mut options.command);
    options.run_from(arguments).await
}

#[async_trait]
impl CommandLine for Options {
    type Backend = NoBackend;
    type Subcommand = NoSubcommand;

    async fn configuration(&mut self) -> anyhow::Result<ServerConfiguration> {
        let mut configuration = ServerConfiguration::new(&self.folder)
            .default_permissions(Permissions::allow_all())
            .with_schema::<Blob>()?
            .with_api::<InProcess, InProcess>()?
            .with_api::<ReadStatus, ReadStatus>()?;
        if self.faulty {
            configuration.storage = configuration
                .storage
                .on_folder(Arc::new(SlowFolder::new(&self.folder)))
                .memtable_bytes(SMALL_BYTES)
                .log_segment_bytes(SMALL_BYTES);
        }
        schema::configure(configuration, self.release)
    }

    async fn execute(
        &mut self,
        command: NoSubcommand,
        _: AnyServerConnection<NoBackend>,
    ) -> anyhow::Result<()> {
        match command {}
    }
}

//! The creation of one backup: for each database it chooses between a full copy and the changes since an
//! earlier backup, and then commits the manifest.
//!
//! Each database gets a sorted run of its changes since an earlier run. Runs of similar size are replaced by one, as in
//! size-tiered compaction. If the changes are unknown, or no run remains, the whole database is copied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection;
use bonsaidb_core::schema::Qualified;
use bonsaidb_engine::changes::retention;
use bonsaidb_engine::changeset::State;
use bonsaidb_engine::progress::ProgressReporter;

use super::archive::{Archive, Damage};
use super::changed::ChangedKeys;
use super::claim::Claim;
use super::copier::Copier;
use super::dedup::DedupWriter;
use super::fallback::Fallback;
use super::manifest::{Manifest, StoredDatabase};
use super::run::{MergeReader, Run, RunWriter};
use super::{changed, history, marks};
use crate::backup::omissions::Omissions;
use crate::backup::source::{Source, catalog_ids};
use crate::config::BackupProgress;
use crate::shards::name::catalog_name;
use crate::{Result, Storage};

/// The number of similar-sized runs that one run replaces. It bounds both the run count and the write amplification.
const TIER_FANOUT: usize = 8;
/// The limit on runs per database. A restore reads all of them at once.
const RUNS_MAX: usize = 64;

/// The options of new backups.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Options {
    pub is_plain: bool,
    pub is_this_node_only: bool,
    /// Whether the next such backup replaces it. So it takes no history, which would be lost with it.
    pub is_replaceable: bool,
}

/// The databases of a new backup.
pub(super) struct Scope {
    databases: Vec<connection::Database>,
    /// Those that are left to other nodes.
    elsewhere: BTreeSet<String>,
    /// The catalog ids, in a cluster.
    ids: Option<BTreeMap<String, u64>>,
}

impl Scope {
    /// Lists the databases. Fails unless the handle may read them all.
    pub fn of(storage: &Storage, options: Options) -> Result<Self> {
        // Read the catalog before the data, so that a deleted database never gets the id of its successor.
        let ids = catalog_ids(storage).ok();
        let (databases, elsewhere) = Source::list(storage, options.is_this_node_only)?;
        Ok(Self {
            ids: ids.filter(|_| storage.is_node() || !elsewhere.is_empty()),
            databases,
            elsewhere,
        })
    }
}

/// Adds a backup. Returns it, and what it lacks.
pub(super) fn add(
    storage: &Storage,
    archive: Archive<'_>,
    claim: Claim<'_>,
    scope: Scope,
    options: Options,
) -> Result<(Manifest, Omissions)> {
    let Scope {
        databases,
        mut elsewhere,
        ids,
    } = scope;
    let backups = archive.backups()?;
    // A damaged backup cannot serve as a base. Skipping one after an I/O error could lose data to carry forward.
    let last = backups
        .iter()
        .rev()
        .map(|number| Manifest::load(archive, *number))
        .find(|loaded| loaded.as_ref().err().and_then(Damage::of).is_none())
        .transpose()?;

    let key = archive.keys.number();
    let mut writer = BackupWriter {
        archive,
        dedup: DedupWriter::new(archive)?,
        repository: match &last {
            Some(last) => last.repository.clone(),
            None => marks::random()?,
        },
        has_same_key: last.as_ref().is_some_and(|last| last.key == key),
        is_replaceable: options.is_replaceable,
        reuses_runs: !(options.is_replaceable && archive.can_remove()?),
        types: BTreeSet::new(),
    };
    let mut omissions = Omissions::default();
    let (last, last_ids) = last.map_or((Vec::new(), None), |last| (last.databases, last.ids));
    let last_of = |name: &str| last.iter().find(|last| last.name == name);
    let results = Source::copy_all(storage, &databases, &mut omissions, |source, omissions| {
        if storage.is_node() && !options.is_plain && !archive.keys.is_active() {
            refuse_encrypted(source)?;
        }
        writer.copy(
            source,
            last_of(&source.info().name),
            storage.backup_reporter(),
            omissions,
        )
    })?;
    let (mut copied, mut histories, mut unavailable) = (Vec::new(), Vec::new(), Vec::new());
    for (database, result) in results {
        let name = &*database.name;
        match result {
            Ok(stored) => {
                if stored.is_stale {
                    unavailable.push(name);
                } else if stored.history.is_some() {
                    histories.push((name, stored.transaction));
                }
                copied.push(stored);
            }
            // The last copy is carried forward, so that pruning does not remove it.
            Err(error) => {
                if error.is_damage() {
                    omissions.add(&error);
                } else {
                    unavailable.push(name);
                }
                let [id, last_id] =
                    [&ids, &last_ids].map(|ids| ids.as_ref()?.get(catalog_name(name)));
                match writer.carry_forward(last_of(name).filter(|_| id == last_id))? {
                    Some(last) => copied.push(StoredDatabase {
                        is_stale: true,
                        ..last
                    }),
                    None => _ = elsewhere.insert(catalog_name(name).to_owned()),
                }
            }
        }
    }
    omissions.add_unavailable(&unavailable);
    let mut manifest = Manifest {
        number: claim.number,
        repository: writer.repository,
        storage: storage.unique_id().to_string(),
        epoch: crate::backup::lineage::epoch(storage),
        is_recorded: false,
        is_replaceable: options.is_replaceable,
        made_at_ms: retention::now_ms(),
        key,
        databases: copied,
        types: Vec::new(),
        elsewhere,
        ids,
    };
    claim.commit(archive, &mut manifest, &mut writer.dedup)?;
    for (name, last) in histories {
        if let Err(error) = Source::trim_history(storage, name, last, options.is_this_node_only) {
            tracing::warn!(
                db.namespace = name,
                %error,
                "the history was not trimmed, so the next backup repeats it"
            );
        }
    }
    Ok((manifest, omissions))
}

/// Fails for a database that another node encrypts, which an unencrypted backup would expose.
fn refuse_encrypted(source: &Source) -> Result<()> {
    let name = &source.info().name;
    if !source.info().is_encrypted || name == ADMIN_DATABASE_NAME {
        return Ok(());
    }
    let text = format!(
        "database `{name}` is encrypted, and this node has no key for backups: make the backup on \
         a node with a `vault_key_storage`"
    );
    Err(bonsaidb_core::Error::invalid_request(text).into())
}

/// The state of a backup in progress.
struct BackupWriter<'a> {
    archive: Archive<'a>,
    dedup: DedupWriter<'a>,
    /// The id of the repository.
    repository: String,
    /// Whether the last backup has the same encryption key. Otherwise none of its objects are reused.
    has_same_key: bool,
    is_replaceable: bool,
    /// False if the last backup is about to be removed. Its runs would keep deleted data, and hide damaged objects.
    reuses_runs: bool,
    /// The recorded types of the databases so far, which share equal ones.
    types: BTreeSet<Arc<str>>,
}

impl BackupWriter<'_> {
    /// Copies a database. `last` is the database of the same name in the last backup.
    fn copy(
        &mut self,
        source: &Source,
        last: Option<&StoredDatabase>,
        mut reporter: ProgressReporter<BackupProgress>,
        omissions: &mut Omissions,
    ) -> Result<StoredDatabase> {
        reporter.check()?;
        let (info, transaction) = (source.info(), source.info().transaction);
        let collections = info
            .collections
            .iter()
            .map(|(name, layout)| (name.encoded(), layout.clone()))
            .collect::<BTreeMap<_, _>>();
        // Visit all runs, even after an incomplete one, so that their objects are deduplicated.
        let runs = last.iter().flat_map(|last| &last.runs);
        let may_reuse =
            self.reuses_runs && runs.filter(|run| !self.dedup.trust_run(run)).count() == 0;
        // Another database may have had the name.
        let ancestor = match last {
            Some(last) if marks::is_descendant(&source.marks(&self.repository)?, last) => {
                Some(last)
            }
            _ => None,
        };
        let base = ancestor.filter(|ancestor| {
            self.has_same_key
                && may_reuse
                && !ancestor.has_damage
                && ancestor.schema == info.schema
                && ancestor.collections == collections
        });
        let (reused, changed) = match base {
            Some(ancestor) => changed_keys(source, ancestor, omissions)?,
            None => (0, None),
        };
        let is_full = changed.is_none();
        // A mark may be unwritable or damaged. Transaction ids begin at the epoch, so they identify the database too.
        let own_ids = info.epoch..=transaction;
        let fallback =
            ancestor.or(last.filter(|last| info.epoch > 0 && own_ids.contains(&last.transaction)));
        let mut copy = |changed, expects_damage| {
            Copier {
                expects_damage,
                source,
                collections: &collections,
                run: RunWriter::new(&mut self.dedup),
                fallback: Fallback::new(self.archive, fallback, reused),
                omissions,
                reporter: &mut reporter,
                copied: 0,
                unreported_bytes: 0,
                last: Vec::new(),
                has_damage: false,
            }
            .copy(changed)
        };
        let copied = match copy(changed, false) {
            Err(error) if is_full && error.is_damaged_data() => copy(None, true),
            copied => copied,
        }?;
        let runs = ancestor
            .iter()
            .flat_map(|ancestor| &ancestor.runs[..reused]);
        let runs = runs.cloned().chain(copied.run).collect();
        let backed_up = ancestor.map(|ancestor| ancestor.transaction);
        let history = if self.is_replaceable {
            None
        } else {
            history::copy(source, backed_up, &mut self.dedup, omissions)?
        };
        self.types.insert(info.types.as_str().into());
        Ok(StoredDatabase {
            name: info.name.clone(),
            schema: info.schema.clone(),
            collections,
            runs,
            has_revisions: true,
            is_encrypted: info.is_encrypted,
            counters: info.counters.clone(),
            types: self.types.get(info.types.as_str()).cloned(),
            types_position: None,
            steps: info.steps.clone(),
            cascades: info.cascades.clone(),
            placement: source.placement.clone(),
            is_stale: info.is_stale,
            transaction,
            history,
            // Without a mark, the next backup reads everything again. A read-only storage cannot write one.
            mark: marks::write(source, &self.repository, ancestor).ok(),
            has_damage: copied.has_damage,
        })
    }

    /// Returns the last backup's copy of an unreadable database, unless that copy is damaged too.
    fn carry_forward(&mut self, last: Option<&StoredDatabase>) -> Result<Option<StoredDatabase>> {
        let Some(last) = last else { return Ok(None) };
        if self.has_same_key {
            return Ok(Some(last.clone()));
        }
        match self.reencrypt(last) {
            Err(error) if Damage::is_permanent_error(&error) => Ok(None),
            copied => copied.map(Some),
        }
    }

    /// Rewrites a database of the last backup with the current key.
    fn reencrypt(&mut self, last: &StoredDatabase) -> Result<StoredDatabase> {
        let mut merged = MergeReader::of(self.archive, &last.runs)?;
        let mut run = RunWriter::new(&mut self.dedup);
        while let Some((key, state)) = merged.next()? {
            if let State::Value(value) = state {
                run.push(&key, Some(&value))?;
            }
        }
        Ok(StoredDatabase {
            runs: run.finish(last.transaction)?.into_iter().collect(),
            history: None,
            mark: None,
            ..last.clone()
        })
    }
}

/// Returns the number of runs to reuse, and the keys that changed after them. `None` calls for a full copy.
fn changed_keys(
    source: &Source,
    last: &StoredDatabase,
    omissions: &mut Omissions,
) -> Result<(usize, Option<ChangedKeys>)> {
    let mut damage = None;
    for reused in [runs_to_reuse(&last.runs), last.runs.len()] {
        let runs = &last.runs[..reused];
        let Some(run) = runs.last().filter(|_| reused < RUNS_MAX) else {
            break;
        };
        // The transaction log may be trimmed or damaged before the last run.
        match changed::after(source, run.transaction) {
            Err(error) if error.is_damaged_data() => damage = Some(error),
            changed => {
                if let Some(changed) = changed? {
                    return Ok((reused, Some(changed)));
                }
            }
        }
    }
    if let Some(damage) = damage {
        omissions.add(&format_args!(
            "the transaction log cannot be read, so everything was copied: {damage}"
        ));
    }
    Ok((0, None))
}

/// Returns the number of runs that remain when trailing runs of similar size are replaced.
fn runs_to_reuse(runs: &[Run]) -> usize {
    let mut reused = runs.len();
    while reused >= TIER_FANOUT
        && runs[reused - TIER_FANOUT].bytes / TIER_FANOUT as u64 <= runs[reused - 1].bytes
    {
        reused -= TIER_FANOUT;
    }
    reused
}

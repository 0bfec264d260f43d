//! The conformance suite on blocking embedded connections: in memory, on disk, on the strict file system, and on cluster nodes.

use std::sync::{Arc, OnceLock};

use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::Schema;
use bonsaidb::local::argon2::ParamsBuilder;
use bonsaidb::local::config::{ArgonParams, Builder, StorageConfiguration};
use bonsaidb::local::{Database, Storage};
use bonsaidb_testkit::disk::FaultyFolder;
use bonsaidb_testkit::process::is_child;
use bonsaidb_testkit::seeds::seeds;
use bonsaidb_testkit::strict::StrictFolder;
use bonsaidb_testkit::suite::{Fixture, Registry, Schemas};
use tempfile::TempDir;

use self::cluster::{Cluster, Role};
use crate::shared::child::{Process, hold};

pub mod cluster;

struct Local {
    cluster: Option<Cluster>,
    is_in_memory: bool,
    strict: Option<StrictFolder>,
    /// Set for a guest of a shared folder. The owner is the same test in a child, which stops at its first opening.
    owner: Option<OnceLock<Process>>,
    folder: TempDir,
}

impl Local {
    fn in_memory() -> Self {
        Self {
            cluster: None,
            folder: tempfile::tempdir().unwrap(),
            is_in_memory: true,
            strict: None,
            owner: None,
        }
    }

    fn open_in(&self, folder: &str, schemas: Schemas) -> Storage {
        let mut configuration = StorageConfiguration::new(self.folder.path().join(folder));
        // The cheapest hash parameters.
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.argon.params = ArgonParams::Params(params);
        if self.is_in_memory {
            configuration = configuration.memory_only();
        }
        if let Some(strict) = &self.strict {
            configuration = configuration.on_folder(Arc::new(strict.clone()));
        }
        let Configuration(configuration) = schemas.register(Configuration(configuration));
        let configuration = configuration.shared(self.owner.is_some());
        if let Some(owner) = &self.owner {
            if is_child() {
                std::fs::remove_dir(&self.folder).unwrap();
                hold(Storage::open(configuration.path(folder)).unwrap()).unwrap();
                std::process::exit(0);
            }
            owner.get_or_init(|| Process::start(&self.folder));
        }
        Storage::open(configuration).unwrap()
    }

    fn guest() -> Self {
        Self {
            owner: Some(OnceLock::new()),
            ..Self::on_disk()
        }
    }

    fn on_disk() -> Self {
        Self {
            is_in_memory: false,
            ..Self::in_memory()
        }
    }

    fn strict() -> Self {
        let disk = FaultyFolder::new(seeds(1).start);
        Self {
            strict: Some(StrictFolder::on_disk(&disk)),
            ..Self::on_disk()
        }
    }

    fn in_cluster(role: Role) -> Self {
        Self {
            cluster: Some(Cluster::new(role)),
            ..Self::on_disk()
        }
    }
}

impl Fixture for Local {
    type Storage = Storage;
    type Database = Database;

    fn open(&self, schemas: Schemas) -> Storage {
        match &self.cluster {
            Some(cluster) => cluster.empty_storage(|name| self.open_in(name, schemas)),
            None => self.open_in("storage", schemas),
        }
    }

    fn restricted(&self, storage: &Storage, permissions: Permissions) -> Storage {
        storage.with_effective_permissions(permissions).unwrap()
    }
}

struct Configuration(StorageConfiguration);

impl Registry for Configuration {
    fn with<S: Schema>(self) -> Self {
        Self(self.0.with_schema::<S>().unwrap())
    }
}

mod memory {
    bonsaidb_testkit::sample!(blocking, crate::local_blocking::Local::in_memory());
}

mod disk {
    bonsaidb_testkit::sample!(blocking, crate::local_blocking::Local::on_disk());
    bonsaidb_testkit::durability!(blocking, crate::local_blocking::Local::on_disk());

    #[test]
    fn every_type_of_key_is_sorted() {
        bonsaidb_testkit::suite::key_order::every_type_is_sorted(&super::Local::on_disk());
    }

    #[test]
    #[ignore = "slow: repeats the suite of the strict file system"]
    fn the_suite_passes_on_a_disk() {
        bonsaidb_testkit::conformance!(inline, super::Local::on_disk());
    }
}

mod strict {
    bonsaidb_testkit::conformance!(blocking, crate::local_blocking::Local::strict());
    bonsaidb_testkit::durability!(blocking, crate::local_blocking::Local::strict());
}

mod guest {
    bonsaidb_testkit::conformance!(blocking, crate::local_blocking::Local::guest());
}

// The writes of a follower also pass through a leader.
mod follower {
    use super::{Local, Role};

    bonsaidb_testkit::conformance!(blocking_by_topic, Local::in_cluster(Role::Follower));
}

#[test]
fn the_sample_passes_in_the_other_roles() {
    for role in [Role::Leader, Role::Learner, Role::Elsewhere] {
        println!("role {role:?}");
        let fixture = Local::in_cluster(role);
        bonsaidb_testkit::sample!(inline, fixture);
    }
}

#[test]
#[ignore = "slow: repeats the suite of the follower"]
fn the_suite_passes_on_a_leader() {
    let fixture = Local::in_cluster(Role::Leader);
    bonsaidb_testkit::conformance!(inline, fixture);
}

#[test]
#[ignore = "slow: repeats the suite of the follower"]
fn the_suite_passes_on_a_node_without_a_replica() {
    let fixture = Local::in_cluster(Role::Elsewhere);
    bonsaidb_testkit::conformance!(inline, fixture);
}

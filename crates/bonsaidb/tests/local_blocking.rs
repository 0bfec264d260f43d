//! Blocking connections to a storage on this machine, in memory, on disk, and as a replica in a cluster.

use bonsaidb::core::permissions::Permissions;
use bonsaidb::core::schema::Schema;
use bonsaidb::local::argon2::ParamsBuilder;
use bonsaidb::local::config::{ArgonParams, Builder, StorageConfiguration};
use bonsaidb::local::{Database, Storage};
use bonsaidb_testkit::suite::{Registry, Schemas, World};
use tempfile::TempDir;

struct Local {
    #[cfg(feature = "cluster")]
    cluster: Option<replica::Cluster>,
    folder: TempDir,
    is_in_memory: bool,
}

impl Local {
    fn in_memory() -> Self {
        Self {
            #[cfg(feature = "cluster")]
            cluster: None,
            folder: tempfile::tempdir().unwrap(),
            is_in_memory: true,
        }
    }

    fn open_in(&self, folder: &str, schemas: Schemas) -> Storage {
        let mut configuration = StorageConfiguration::new(self.folder.path().join(folder));
        // As little work as there can be.
        let mut params = ParamsBuilder::new();
        params.m_cost(8).t_cost(1).p_cost(1);
        configuration.argon.params = ArgonParams::Params(params);
        if self.is_in_memory {
            configuration = configuration.memory_only();
        }
        let Configuration(configuration) = schemas.register(Configuration(configuration));
        Storage::open(configuration).unwrap()
    }

    fn on_disk() -> Self {
        Self {
            is_in_memory: false,
            ..Self::in_memory()
        }
    }
}

impl World for Local {
    type Storage = Storage;
    type Database = Database;

    fn open(&self, schemas: Schemas) -> Storage {
        let storage = self.open_in("storage", schemas);
        #[cfg(feature = "cluster")]
        if let Some(cluster) = &self.cluster {
            cluster.start(&self.open_in("leader", schemas), &storage);
        }
        storage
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
    bonsaidb_testkit::conformance!(blocking, crate::local_blocking::Local::in_memory());
}

mod disk {
    bonsaidb_testkit::conformance!(blocking, crate::local_blocking::Local::on_disk());
    bonsaidb_testkit::durability!(blocking, crate::local_blocking::Local::on_disk());
}

/// Every write is forwarded, and every read is answered from what was replicated.
#[cfg(feature = "cluster")]
mod replica {
    use std::collections::BTreeMap;
    use std::net::UdpSocket;
    use std::sync::{Arc, OnceLock};

    use bonsaidb::local::Storage;
    use bonsaidb::server::cluster::{Labels, Node, NodeId, SelectNodes, Wish};

    #[derive(Default)]
    pub struct Cluster {
        nodes: OnceLock<[Node; 2]>,
        is_elsewhere: bool,
    }

    struct Only(NodeId);

    impl SelectNodes for Only {
        fn select_nodes(&self, _: &str, _: &BTreeMap<NodeId, Labels>) -> Wish {
            Wish::default().with_nodes([self.0])
        }
    }

    /// The node has no database but `_admin`, so reads are forwarded as well.
    mod elsewhere {
        bonsaidb_testkit::conformance!(
            blocking,
            crate::local_blocking::Local {
                cluster: Some(crate::local_blocking::replica::Cluster {
                    is_elsewhere: true,
                    ..Default::default()
                }),
                ..crate::local_blocking::Local::on_disk()
            }
        );
    }

    impl Cluster {
        #[tokio::main(flavor = "current_thread")]
        pub async fn start(&self, leader: &Storage, replica: &Storage) {
            let free = || {
                UdpSocket::bind("127.0.0.1:0")
                    .unwrap()
                    .local_addr()
                    .unwrap()
                    .to_string()
            };
            let leader = Node::found(leader, &free()).await.unwrap();
            let replica = Node::join(
                replica,
                &free(),
                &leader.address(),
                &leader.invite().unwrap(),
            )
            .await
            .unwrap();
            if self.is_elsewhere {
                replica.set_selector(Arc::new(Only(leader.id())));
            }
            self.nodes.set([leader, replica]).unwrap();
        }
    }

    bonsaidb_testkit::conformance!(
        blocking,
        crate::local_blocking::Local {
            cluster: Some(crate::local_blocking::replica::Cluster::default()),
            ..crate::local_blocking::Local::on_disk()
        }
    );
}

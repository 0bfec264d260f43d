//! Smoke tests that run each program in `examples/small`.

#[path = "../small/axum_notes.rs"]
mod axum_notes;
#[path = "../small/axum_route.rs"]
mod axum_route;
#[path = "../small/backup.rs"]
mod backup;
#[path = "../small/basic_files.rs"]
mod basic_files;
#[path = "../small/basic_files_async.rs"]
mod basic_files_async;
#[path = "../small/basic_server.rs"]
mod basic_server;
#[path = "../small/bookmarks.rs"]
mod bookmarks;
#[path = "../small/bug_tracker.rs"]
mod bug_tracker;
#[path = "../small/custom_api.rs"]
mod custom_api;
#[path = "../small/encryption.rs"]
mod encryption;
#[path = "../small/enum_key.rs"]
mod enum_key;
#[path = "../small/file_configs.rs"]
mod file_configs;
#[path = "../small/histogram.rs"]
mod histogram;
#[path = "../small/inbox.rs"]
mod inbox;
#[path = "../small/key_value_store.rs"]
mod key_value_store;
#[path = "../small/key_value_store_async.rs"]
mod key_value_store_async;
#[path = "../small/metrics.rs"]
mod metrics;
#[path = "../small/primary_keys.rs"]
mod primary_keys;
#[path = "../small/pubsub.rs"]
mod pubsub;
#[path = "../small/pubsub_async.rs"]
mod pubsub_async;
#[allow(dead_code)] // its test does without `main`
#[path = "../small/recovery.rs"]
mod recovery;
#[path = "../small/several_databases.rs"]
mod several_databases;
#[path = "../small/shop.rs"]
mod shop;
#[path = "../small/sports_club.rs"]
mod sports_club;
#[allow(dead_code)] // its test does without `main`
#[path = "../small/static_files.rs"]
mod static_files;
#[allow(dead_code)] // its test does without `main`
#[path = "../small/tasks.rs"]
mod tasks;
#[path = "../small/transactions.rs"]
mod transactions;
#[path = "../small/unique_view.rs"]
mod unique_view;
#[allow(dead_code)] // its test does without `main`
#[path = "../small/users.rs"]
mod users;
#[path = "../small/view_basics.rs"]
mod view_basics;
#[path = "../small/view_basics_async.rs"]
mod view_basics_async;

#[test]
fn every_small_example_is_a_module_here() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/small");
    for entry in std::fs::read_dir(folder).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let is_listed = include_str!("small.rs").contains(&format!("/small/{name}\""));
        assert!(is_listed || name == "Cargo.toml", "{name} is missing");
    }
}

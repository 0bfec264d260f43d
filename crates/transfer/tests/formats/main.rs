//! Tests of exports, and of imports from SQLite and MongoDB.

mod export_files;
mod export_tables;
mod foreign_sqlite;
mod forms;
mod id_counters;
mod mongodb;
mod moved_references;
mod other_tools;
mod references;
mod round_trip;
mod search_index;
mod stored_forms;
mod support;

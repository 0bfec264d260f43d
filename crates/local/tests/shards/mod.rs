//! One database over several shards.

mod answers;
mod backups;
mod items;
mod lifecycle;
mod writes;

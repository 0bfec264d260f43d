//! Tests of the full-text index against a plain scan, through writes, faults, maintenance and changes of the program.

mod concurrency;
mod cost;
mod faults;
mod generate;
mod golden;
mod harness;
mod histories;
mod integrity;
mod maintenance;
#[cfg(target_os = "linux")]
mod memory;
mod model;
mod oracle;
mod rebuilds;
mod schema;

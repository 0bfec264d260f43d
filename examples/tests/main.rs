//! The tests of all examples, in one program.

mod app;
mod browser_suite;
mod cluster;
mod console;
mod dictionary;
mod earthquakes;
mod guide;
mod notes;
mod small;
mod todo;
mod with_curl;

//! The tests of all examples, in one program.

mod browser_suite;
mod cluster;
mod console;
mod earthquakes;
mod guide;
mod notes;
mod small;
mod todo;
mod with_curl;

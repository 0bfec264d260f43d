//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

mod acme;
mod hostile;

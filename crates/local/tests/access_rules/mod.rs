//! Access rules and validators, case by case.

mod fixture;
mod operators;
mod reads;
mod unreadable;
mod validators;
mod writes;

//! The stand-in for idempotent writes without the feature `protocol`, where no caller sends tokens.
#![allow(clippy::unused_self)]

use std::marker::PhantomData;

use bonsaidb_core as core;
use bonsaidb_core::internal::request::write::{Applied, Write, WriteToken};
use bonsaidb_core::keyvalue::Output;
use bonsaidb_core::transaction::OperationResult;
use bonsaidb_store::{Plan, TableId};

use crate::{Error, Result};

pub(crate) struct IdempotentWrite<'t> {
    write: PhantomData<&'t Write>,
    pub is_rewritten: bool,
}

impl IdempotentWrite<'_> {
    pub fn new(_: TableId, _: &WriteToken, _: &Write) -> Self {
        Self {
            write: PhantomData,
            is_rewritten: false,
        }
    }

    pub fn find(&mut self, _: &mut Plan<'_>) -> Result<Option<Applied>> {
        Err(refusal())
    }

    pub fn record(&self, _: &mut Plan<'_>, _: &[OperationResult], _: &[Output]) -> Result<usize> {
        Err(refusal())
    }

    pub fn record_count(&self, _: &mut Plan<'_>, _: u64) {}

    pub fn record_refusal(&self, _: &mut Plan<'_>, _: Option<&core::Error>) -> Result<()> {
        Err(refusal())
    }
}

fn refusal() -> Error {
    core::Error::internal("idempotency tokens need the engine's feature `protocol`").into()
}

//! The evaluation of a path through a reference: a nested-loop join that memoizes the value for each id.

use std::mem;
use std::sync::Arc;

use foldhash::HashMap;

use super::{Datum, Derived, Form, Related, Target};
use crate::expr::evaluate::{Column, Evaluator, Row};
use crate::value::serialization::Value;
use crate::{Error, Result};

/// The memory of the values at which they are all dropped.
const BYTES_MAX: usize = 2 << 20;

/// The values of targets that the rows of one evaluator have read.
#[derive(Debug, Default)]
pub(in crate::expr::evaluate) struct Memo {
    /// By the key of the reference, the address of the column, and the form.
    values: HashMap<Vec<u8>, Datum>,
    bytes: usize,
    /// The evaluator of each column's targets. Holding the column keeps its address from being reused.
    evaluators: HashMap<usize, (Arc<Derived>, Box<Evaluator>)>,
    key: Vec<u8>,
}

impl<'a> Row<'a> {
    pub(super) fn related(&self) -> Result<&'a dyn Related> {
        self.related
            .ok_or_else(|| Error::unsupported("only a query can follow a reference"))
    }

    /// Passes the value at a path through a reference to `take`.
    #[inline]
    pub(super) fn target<T>(
        &mut self,
        derived: &Arc<Derived>,
        target: &Target,
        form: Form,
        take: impl FnOnce(&Datum) -> Result<T>,
    ) -> Result<T> {
        let mut key = mem::take(&mut self.memo().key);
        key.clear();
        self.append_key(&target.reference, &mut key)?;
        let length = key.len();
        key.extend_from_slice(&(Arc::as_ptr(derived).addr() + form as usize).to_le_bytes());
        let take = |datum: &Datum| match datum {
            Datum::Value(value) => (take(datum), bytes_of(value) as u64 / 64),
            _ => (take(datum), 0),
        };
        let (result, steps) = if let Some(known) = self.memo().values.get(&key) {
            take(known)
        } else {
            let datum = self.read_target(derived, target, &key[..length], form)?;
            let taken = take(&datum);
            self.memo().insert(key.clone(), datum);
            taken
        };
        self.memo().key = key;
        self.evaluator.budget.steps += steps;
        result
    }

    /// Returns the key that a column would have if its [reference](Column::reference) had this one.
    ///
    /// # Errors
    ///
    /// Those of [`key`](Self::key).
    pub fn key_through(&mut self, column: &Column, reference: &[u8]) -> Result<Vec<u8>> {
        let (Some(derived), Some(Derived::Target(target))) =
            (&column.derived, column.derived.as_deref())
        else {
            return Err(Error::internal("the column has no reference"));
        };
        let mut key = Vec::new();
        column.append_datum(
            self.read_target(derived, target, reference, Form::Key)?,
            &mut key,
        )?;
        Ok(key)
    }

    #[inline]
    fn memo(&mut self) -> &mut Memo {
        self.evaluator.memo.get_or_insert_default()
    }

    #[inline(never)]
    fn read_target(
        &mut self,
        derived: &Arc<Derived>,
        target: &Target,
        reference: &[u8],
        form: Form,
    ) -> Result<Datum> {
        let (related, address, mut datum) =
            (self.related()?, Arc::as_ptr(derived).addr(), Datum::Null);
        let mut inner = match self.memo().evaluators.remove(&address) {
            Some((_, known)) => known,
            None => Box::new(Evaluator::new(Arc::clone(&target.source))),
        };
        // The further steps of the path share the memory.
        inner.memo = self.evaluator.memo.take();
        let read = target.reference.bare_key(reference).map_or(Ok(()), |id| {
            related.read(&target.collection, id, &mut |contents| {
                datum = inner
                    .row(id, contents)
                    .with_related(Some(related))
                    .datum(&target.value, form)?;
                Ok(())
            })
        });
        self.evaluator.memo = inner.memo.take();
        self.evaluator
            .budget
            .add_row(mem::take(&mut inner.budget.steps));
        self.memo()
            .evaluators
            .insert(address, (Arc::clone(derived), inner));
        read.map(|()| datum)
    }
}

impl Memo {
    fn insert(&mut self, key: Vec<u8>, datum: Datum) {
        if self.bytes > BYTES_MAX {
            self.values.clear();
            self.bytes = 0;
        }
        self.bytes += size_of::<(Vec<u8>, Datum)>()
            + key.len()
            + match &datum {
                Datum::Key(key) => key.len(),
                Datum::Value(value) => bytes_of(value),
                Datum::Null | Datum::Number(_) => 0,
            };
        self.values.insert(key, datum);
    }
}

/// Returns about the memory of a value.
pub fn bytes_of(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::Text(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::List(values) => values.iter().map(bytes_of).sum(),
            Value::Map(entries) => entries
                .iter()
                .map(|(key, value)| bytes_of(key) + bytes_of(value))
                .sum(),
            _ => 0,
        }
}

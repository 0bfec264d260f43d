//! The benchmark in SQL, written once for SQLite and PostgreSQL over prepared statements. Parameters are `?1`, `?2` and so on.

/// Returns the parameters of a statement.
macro_rules! values {
    ($($value:expr),* $(,)?) => {
        &[$($crate::sql::Value::from($value)),*]
    };
}

pub mod tables;
pub mod totals;
pub mod transactions;

use crate::Result;

#[derive(Clone, Copy)]
pub enum Value<'a> {
    Integer(Option<i64>),
    Text(&'a str),
}

impl From<i64> for Value<'_> {
    fn from(number: i64) -> Self {
        Self::Integer(Some(number))
    }
}

impl From<u32> for Value<'_> {
    fn from(number: u32) -> Self {
        Self::Integer(Some(number.into()))
    }
}

impl From<bool> for Value<'_> {
    fn from(flag: bool) -> Self {
        Self::Integer(Some(flag.into()))
    }
}

impl From<Option<i64>> for Value<'_> {
    fn from(number: Option<i64>) -> Self {
        Self::Integer(number)
    }
}

impl<'a> From<&'a String> for Value<'a> {
    fn from(text: &'a String) -> Self {
        Self::Text(text)
    }
}

pub trait Row {
    fn integer(&self, column: usize) -> Result<i64>;
    fn text(&self, column: usize) -> Result<&str>;
}

/// A connection, which prepares each statement once.
pub trait Statements {
    /// Runs a statement, and visits its rows.
    fn each(
        &self,
        sql: &str,
        parameters: &[Value<'_>],
        visit: impl FnMut(&dyn Row) -> Result,
    ) -> Result;

    fn execute(&self, sql: &str, parameters: &[Value<'_>]) -> Result {
        self.each(sql, parameters, |_| Ok(()))
    }

    /// Reads the row of a query that has at most one.
    fn optional<T>(
        &self,
        sql: &str,
        parameters: &[Value<'_>],
        read: impl Fn(&dyn Row) -> Result<T>,
    ) -> Result<Option<T>> {
        let mut result = None;
        self.each(sql, parameters, |row| {
            result = Some(read(row)?);
            Ok(())
        })?;
        Ok(result)
    }

    fn one<T>(
        &self,
        sql: &str,
        parameters: &[Value<'_>],
        read: impl Fn(&dyn Row) -> Result<T>,
    ) -> Result<T> {
        let result = self.optional(sql, parameters, read)?;
        result.ok_or_else(|| format!("no row for `{sql}`").into())
    }

    /// Reads the first `N` columns of one row.
    fn integers<const N: usize>(&self, sql: &str, parameters: &[Value<'_>]) -> Result<[i64; N]> {
        self.one(sql, parameters, |row| {
            let mut integers = [0; N];
            for (column, integer) in integers.iter_mut().enumerate() {
                *integer = row.integer(column)?;
            }
            Ok(integers)
        })
    }

    /// Runs `body` after the statement `begin`, and then commits or rolls back.
    fn atomically<T>(&self, begin: &str, body: impl FnOnce() -> Result<T>) -> Result<T> {
        self.execute(begin, &[])?;
        let result = body();
        self.execute(if result.is_ok() { "COMMIT" } else { "ROLLBACK" }, &[])?;
        result
    }
}

//! The translation of computed values. A time is taken as its type has it, and any other operand as documents show it.
//!
//! Each function returns the conversion that the result needs.

use super::{Conversion, Target, translate_filter};
use crate::Result;
use crate::expr::evaluate::bind::Binder;
use crate::expr::evaluate::location::Location;
use crate::expr::syntax::{Aggregate, Expression, Function, Referrers};

pub(super) fn translate_expression(
    binder: &Binder<'_>,
    scope: &Location,
    expression: &mut Expression,
) -> Result<Option<Conversion>> {
    use Function::{AddSeconds, Coalesce, Day, Left, Month, SecondsSince, Week, Year};
    let (function, operands) = match expression {
        Expression::Constant(_) => return Ok(None),
        Expression::Aggregate(aggregate) => return translate_aggregate(binder, aggregate),
        Expression::Subquery(referrers, aggregate) => {
            return translate_subquery(binder, referrers, aggregate);
        }
        Expression::Choice(condition, branches) => {
            translate_filter(binder, scope, condition)?;
            (Coalesce, branches)
        }
        Expression::Call(function, operands) => (*function, operands),
    };
    let mut result = None;
    for (position, operand) in operands.iter_mut().enumerate() {
        let target = Target::resolve(binder, scope, operand)?;
        *operand = match (function, position) {
            (AddSeconds, 0) => {
                result = target.conversion();
                target.path
            }
            (Day | Week | Month | Year | SecondsSince, _) => target.path,
            (Left, _) => target.stored_unless(Conversion::keeps_text),
            _ => target.stored_unless(Conversion::keeps_numbers),
        };
    }
    Ok(result)
}

pub(super) fn translate_aggregate(
    binder: &Binder<'_>,
    aggregate: &mut Aggregate,
) -> Result<Option<Conversion>> {
    let (adds, counts) = (
        matches!(aggregate, Aggregate::Sum(_) | Aggregate::Average(_)),
        matches!(aggregate, Aggregate::CountDistinct(_)),
    );
    let Some(path) = aggregate.path_mut() else {
        return Ok(None);
    };
    let target = Target::resolve(binder, &binder.root(), path)?;
    let conversion = target.conversion().filter(|_| !adds && !counts);
    *path = if adds {
        target.stored_unless(Conversion::keeps_numbers)
    } else {
        target.path
    };
    Ok(conversion)
}

pub(super) fn translate_subquery(
    binder: &Binder<'_>,
    referrers: &mut Referrers,
    aggregate: &mut Aggregate,
) -> Result<Option<Conversion>> {
    binder.within(&*binder.source.other(&referrers.collection)?, |inner| {
        translate_filter(inner, &inner.root(), &mut referrers.filter)?;
        for key in &mut referrers.order {
            key.path = Target::resolve(inner, &inner.root(), &key.path)?.path;
        }
        translate_aggregate(inner, aggregate)
    })
}

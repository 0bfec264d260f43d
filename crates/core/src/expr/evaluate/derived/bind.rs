//! The binding of derived columns: it finds the type of each computed value, and converts constants to it.

use super::time::{Period, Time};
use super::{Class, Datum, Derived, Numeric};
use crate::expr::evaluate::bind::{Binder, compare};
use crate::expr::evaluate::errors::refused;
use crate::expr::evaluate::location::Location;
use crate::expr::evaluate::{Column, Predicate};
use crate::expr::reflect::{Level, Levels};
use crate::expr::syntax::{
    Comparison, DisplayPath, Expression, Filter, Function, Literal, Number, Path, SEGMENTS_MAX,
    Segment, Test,
};
use crate::value::serialization::Value;
use crate::{Error, Result};

/// The fuel for one derived column, so that a binding has at most 250. That also bounds the depth of its recursion.
const COLUMN_FUEL: usize = 200;

const BOOL: Levels = Levels(&[Level::scalar::<bool>()]);

impl Binder<'_> {
    #[inline(never)]
    pub(in crate::expr::evaluate) fn derived(
        &self,
        scope: &Location,
        path: &[Segment],
    ) -> Result<Column> {
        if path.len() > SEGMENTS_MAX {
            self.location(scope, path)?;
        }
        self.fuel.spend(COLUMN_FUEL)?;
        let groups = self.groups.filter(|_| scope.path.is_empty());
        if let Some(groups) = groups
            && let Some(input) = groups.input(self, path)?
        {
            return Ok(input);
        }
        let is_target = |segment: &Segment| matches!(segment, Segment::Target(_));
        // Any reference on the way may be the key of the groups.
        let at = match groups {
            Some(_) => path.iter().rposition(is_target),
            None => path.iter().position(is_target),
        };
        let mut column = match path.split_at(at.unwrap_or(path.len())) {
            (reference, [Segment::Target(name), rest @ ..]) => {
                return self.target(self.column(scope, reference)?, name, rest);
            }
            ([Segment::Compute(expression)], _) => self.expression(scope, expression)?,
            ([whole @ .., last], _) if !last.is_derived() && !whole.is_empty() => {
                self.part(self.column(scope, whole)?, last)?
            }
            _ if groups.is_some() => return Err(super::groups::no_input(path)),
            ([.., Segment::Each], _) => {
                return Err(refused(
                    path,
                    &"has several values, so it can only be a key of groups",
                ));
            }
            _ => return Err(refused(path, &"follows a field that is no reference")),
        };
        column.location.path = [&scope.path, path].concat();
        Ok(column)
    }

    fn part(&self, whole: Column, step: &Segment) -> Result<Column> {
        let mut scope = Location::new(whole.leaf.codec().map(|_| whole.leaf), true);
        (scope.slots, scope.path) = (
            whole.location.slots.clone(),
            vec![DisplayPath(whole.path()).to_string().as_str().into()],
        );
        let part = self.column(&scope, std::slice::from_ref(step))?;
        Ok(Derived::Part(whole, part.clone()).like(part))
    }

    fn expression(&self, scope: &Location, expression: &Expression) -> Result<Column> {
        let invalid = |problem| {
            Error::invalid_request(format!("`{:.200}` {problem}", expression.to_string()))
        };
        match expression {
            Expression::Constant(literal) => self.constant(literal),
            Expression::Call(function, operands) => {
                (self.call(scope, *function, operands)?).ok_or_else(|| invalid(usage(*function)))
            }
            Expression::Choice(condition, branches) => {
                let [first, second] = &branches[..] else {
                    return Err(invalid("takes a condition and two values"));
                };
                let branches = unify(self.column(scope, first)?, self.column(scope, second)?)?;
                Ok(choice(self.predicate(scope, condition)?, branches))
            }
            Expression::Subquery(referrers, aggregate)
                if scope.path.is_empty() && self.groups.is_none() =>
            {
                self.subquery(referrers, aggregate)
            }
            Expression::Subquery(..) => {
                Err(invalid("needs a document, and not an element or a group"))
            }
            Expression::Aggregate(_) => Err(invalid(
                "is an aggregate: it can be a result, or stand in `having` or in the order of \
                 groups, after `group_by`",
            )),
        }
    }

    fn constant(&self, literal: &Literal) -> Result<Column> {
        if let Literal::Value(bytes) = literal {
            self.allocate(bytes.len().saturating_mul(size_of::<Value>()))?;
        }
        let value = literal.value()?;
        let (ty, datum) = match (literal, Numeric::of(&value)) {
            (Literal::Null, _) => (Levels::UNKNOWN, Datum::Null),
            (Literal::Text(_), _) => (Levels::STRING, Datum::Value(value)),
            (Literal::Bool(_), _) => (BOOL, Datum::Value(value)),
            (_, Ok(Some(number))) => (number.class().ty(), Datum::Number(number)),
            _ => (Levels::UNKNOWN, Datum::Value(value)),
        };
        Ok(Derived::Constant(datum).of_type(ty))
    }

    /// Returns `None` if the operands do not have the function's form.
    fn call(
        &self,
        scope: &Location,
        function: Function,
        operands: &[Path],
    ) -> Result<Option<Column>> {
        use Function::{AddSeconds, Coalesce, Day, Left, Month, SecondsSince, Week, Year};
        let (first, second) = match operands {
            [first] => (self.column(scope, first)?, None),
            [first, second] => (
                self.column(scope, first)?,
                Some(self.column(scope, second)?),
            ),
            _ => return Ok(None),
        };
        let constant = second.as_ref().and_then(Column::literal).cloned();
        Ok(Some(match (function, second, constant) {
            (Day | Week | Month | Year, None, _) => Period::bind(function, first, None)?,
            (Day | Week | Month | Year, _, Some(Literal::Text(zone))) => {
                Period::bind(function, first, Some(&zone))?
            }
            (Left, _, Some(Literal::Number(Number::Unsigned(count)))) if first.may_be_text() => {
                Derived::Left(first, count.try_into().unwrap_or(usize::MAX)).of_type(Levels::STRING)
            }
            (Day | Week | Month | Year | Left, ..) | (_, None, _) => return Ok(None),
            (Coalesce, Some(second), _) => {
                let is_some = compare(self, first.clone(), Comparison::NotEqual, &[Literal::Null]);
                let is_some = if first.is_optional() {
                    is_some?
                } else {
                    Predicate::And(Vec::new())
                };
                choice(is_some, unify(first, second)?)
            }
            (AddSeconds, Some(second), _) => Time::new(first)?.add_seconds(second)?,
            (SecondsSince, Some(second), _) => {
                let [later, earlier] = unify(first, second)?;
                Derived::SecondsSince(Time::new(later)?, Time::new(earlier)?)
                    .of_type(Class::Integer.ty())
            }
            (_, Some(second), _) => {
                let class = Class::common(&first, &second)?;
                Derived::Arithmetic(
                    function,
                    class,
                    [first.constant_in(class)?, second.constant_in(class)?],
                )
                .of_type(class.ty())
            }
        }))
    }

    /// Binds the test that a derived value is missing, or the target on its way.
    pub(in crate::expr::evaluate) fn is_derived_missing(
        &self,
        scope: &Location,
        path: &[Segment],
    ) -> Result<Predicate> {
        let Some(at) = path
            .iter()
            .rposition(|one| matches!(one, Segment::Target(_)))
        else {
            return compare(
                self,
                self.column(scope, path)?,
                Comparison::Equal,
                &[Literal::Null],
            );
        };
        let is_missing = Filter::Field(path[at + 1..].to_vec(), Test::IsMissing).into_path();
        let column = self.column(scope, &[&path[..=at], &is_missing].concat())?;
        compare(self, column, Comparison::NotEqual, &[Literal::Bool(false)])
    }

    /// Binds the value that an update assigns to a field.
    pub(in crate::expr::evaluate) fn assigned(
        &self,
        field: &[Segment],
        value: &[Segment],
    ) -> Result<Column> {
        let (field, value) = (
            self.column(&self.root(), field)?,
            self.column(&self.root(), value)?,
        );
        if value.drops_offset() {
            return Err(refused(
                field.path(),
                &"would lose its offset or zone by `add_seconds`: change it in a closure",
            ));
        }
        if field.is_key() && value.is_key() && field.layout() != value.layout() {
            unify(field, value.clone())?;
        }
        Ok(value)
    }
}

const fn usage(function: Function) -> &'static str {
    match function {
        Function::Day | Function::Week | Function::Month | Function::Year => {
            "takes a time, and perhaps the name of a zone in quotes"
        }
        Function::Left => "takes a text and a number of characters",
        Function::Round => "takes a number and its decimal places",
        _ => "takes two values",
    }
}

fn choice(condition: Predicate, branches: [Column; 2]) -> Column {
    let like = branches[0].clone();
    Derived::Choice(condition, branches).like(like)
}

/// Gives two columns one type.
fn unify(first: Column, second: Column) -> Result<[Column; 2]> {
    let is_same =
        first.leaf.id() == second.leaf.id() && first.options.max(1) == second.options.max(1);
    match (
        first.literal(),
        second.literal(),
        Class::common(&first, &second),
    ) {
        _ if is_same && first.is_key() => Ok([first, second]),
        (Some(Literal::Null), ..) => Ok([second.constant(&Literal::Null)?, second]),
        (.., Ok(class)) if first.is_key() && second.is_key() => {
            Ok([first.converted(class)?, second.converted(class)?])
        }
        (Some(literal), None, _) => Ok([second.constant(literal)?, second]),
        (_, Some(literal), _) => {
            let second = first.constant(literal)?;
            Ok([first, second])
        }
        _ if is_same && first.slots().only_type() == second.slots().only_type() => {
            Ok([first, second])
        }
        (.., Ok(class)) => Ok([first.converted(class)?, second.converted(class)?]),
        _ if first.has_values_of(&second) => Ok([first.clone(), Derived::Cast(second).like(first)]),
        _ if second.has_values_of(&first) => {
            Ok([Derived::Cast(first).like(second.clone()), second])
        }
        _ => Err(refused(
            first.path(),
            &format_args!("has another type than `{}`", DisplayPath(second.path())),
        )),
    }
}

impl Column {
    /// Returns the constant that it is.
    pub(super) fn literal(&self) -> Option<&Literal> {
        let (Derived::Constant(_), Segment::Compute(last)) =
            (self.derived.as_deref()?, self.path().last()?)
        else {
            return None;
        };
        match &**last {
            Expression::Constant(literal) => Some(literal),
            _ => None,
        }
    }

    /// Returns a constant of its type.
    fn constant(&self, literal: &Literal) -> Result<Self> {
        let datum = match literal {
            Literal::Null => Datum::Null,
            _ => Datum::Value(self.coerce(literal)?),
        };
        Ok(Derived::Constant(datum).like(self.clone()))
    }

    /// Whether its type reads the serde values of another column.
    fn has_values_of(&self, other: &Self) -> bool {
        let (own, others) = (self.slots(), other.slots());
        self.is_key() && (!others.is_known() || own.only_type() == others.only_type())
    }

    /// Converts it now if it is a constant, instead of once for each row.
    fn constant_in(self, class: Class) -> Result<Self> {
        let Some(literal) = self.literal() else {
            return Ok(self);
        };
        let number = Numeric::of(&literal.value()?)
            .and_then(|number| number.map(|one| one.to(class)).transpose());
        let number = number.map_err(|fault| fault.of(&self))?;
        Ok(Derived::Constant(number.map_or(Datum::Null, Datum::Number)).of_type(class.ty()))
    }

    pub(super) fn converted(self, class: Class) -> Result<Self> {
        let path = self.path().to_vec();
        let mut converted = Derived::Convert(class, self.constant_in(class)?).of_type(class.ty());
        converted.location.path = path;
        Ok(converted)
    }
}

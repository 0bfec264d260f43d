//! The text form of filters and orders. It parses again, unless a constant is a struct, a list or key bytes.

use std::fmt::{self, Display, Formatter};

use bonsaidb_collections::IteratorExt;

use super::path::{Quoted, is_identifier};
use super::{
    Aggregate, Comparison, DisplayPath, Expression, Filter, Literal, Order, Path, Referrers, Test,
};
use crate::value::serialization::Value;

impl Display for Filter {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (all, operator, empty) = match self {
            Self::And(all) => (all, " && ", "true"),
            Self::Or(all) => (all, " || ", "false"),
            Self::Not(inner) => return write!(f, "!({inner})"),
            Self::Field(path, test) => return write!(f, "{}{test}", DisplayPath(path)),
            Self::Invalid(reason) => return write!(f, "<{reason}>"),
        };
        for (index, one) in all.iter().enumerate() {
            f.write_str(if index == 0 { "" } else { operator })?;
            match one {
                Self::Or(_) => write!(f, "({one})")?,
                _ => write!(f, "{one}")?,
            }
        }
        f.write_str(if all.is_empty() { empty } else { "" })
    }
}

/// The text that follows the path.
impl Display for Test {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Compare(comparison, literal) => write!(f, " {comparison} {literal}"),
            Self::CompareField(comparison, path) => {
                write!(f, " {comparison} {:#}", DisplayPath(path))
            }
            Self::In(literals) => {
                f.write_str(" in [")?;
                for (index, literal) in literals.iter().enumerate() {
                    write!(f, "{}{literal}", if index == 0 { "" } else { ", " })?;
                }
                f.write_str("]")
            }
            Self::StartsWith(text) => write!(f, ".starts_with({})", Quoted(text)),
            Self::EndsWith(text) => write!(f, ".ends_with({})", Quoted(text)),
            Self::Contains(literal) => write!(f, ".contains({literal})"),
            Self::Any(filter) => write!(f, ".any({filter})"),
            Self::IsMissing => f.write_str(".is_missing()"),
        }
    }
}

impl Display for Comparison {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Equal => "==",
            Self::NotEqual => "!=",
            Self::Less => "<",
            Self::LessOrEqual => "<=",
            Self::Greater => ">",
            Self::GreaterOrEqual => ">=",
        })
    }
}

impl Display for Literal {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match (self, self.value()) {
            (Self::Key(key), _) => write!(f, "<key {}>", Value::Bytes(key.to_vec())),
            (_, Ok(Value::None)) => f.write_str("null"),
            (_, Ok(Value::Text(text))) => Quoted(&text).fmt(f),
            (_, Ok(Value::Float(number))) => write!(f, "{number:?}"),
            (_, Ok(value)) => value.fmt(f),
            (_, Err(error)) => write!(f, "<{error}>"),
        }
    }
}

impl Display for Order {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let sign = if self.descending { "-" } else { "" };
        write!(f, "{sign}{}", Operand(&self.path))
    }
}

/// A path, in parentheses if it has an operator.
struct Operand<'a>(&'a Path);

impl Display for Operand<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match Expression::of(self.0) {
            Some(call @ Expression::Call(function, _)) if function.is_operator() => {
                write!(f, "({call})")
            }
            _ => write!(f, "{}", DisplayPath(self.0)),
        }
    }
}

impl Display for Expression {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let operands = || list(self.operands().0.iter().map(|path| DisplayPath(path)));
        match self {
            Self::Constant(literal) => literal.fmt(f),
            Self::Call(function, all) => match (function.name(), &all[..]) {
                (name, [left, right]) if function.is_operator() => {
                    write!(f, "{} {name} {}", Operand(left), Operand(right))
                }
                (name, _) => write!(f, "{name}({})", operands()),
            },
            Self::Choice(condition, _) => write!(f, "if({condition}, {})", operands()),
            Self::Aggregate(Aggregate::Count) => f.write_str("count()"),
            Self::Aggregate(aggregate) => aggregate.fmt(f),
            Self::Subquery(referrers, Aggregate::Count) => write!(f, "{referrers}.count()"),
            Self::Subquery(referrers, aggregate) => write!(f, "{referrers}.{aggregate}"),
        }
    }
}

impl Display for Referrers {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (name, field) = (self.collection.to_string(), DisplayPath(&self.field));
        match name.strip_prefix("private.").unwrap_or(&name) {
            name if is_identifier(name) => write!(f, "referrers({name}, {field})")?,
            name => write!(f, "referrers({}, {field})", Quoted(name))?,
        }
        if self.filter != Filter::TRUE {
            write!(f, ".where({})", self.filter)?;
        }
        if !self.order.is_empty() {
            write!(f, ".order({})", list(self.order.iter()))?;
        }
        self.limit
            .map_or(Ok(()), |limit| write!(f, ".limit({limit})"))
    }
}

fn list(items: impl Iterator<Item = impl Display>) -> String {
    items.map(|item| item.to_string()).collect_vec().join(", ")
}

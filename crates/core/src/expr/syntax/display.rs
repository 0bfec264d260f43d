//! The text form of filters and orders. It parses again, unless a constant is a struct, a list or key bytes.

use std::fmt::{self, Display, Formatter};

use super::{Comparison, DisplayPath, Filter, Literal, Order, Test};
use crate::expr::path::Quoted;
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
        write!(f, "{sign}{}", DisplayPath(&self.path))
    }
}

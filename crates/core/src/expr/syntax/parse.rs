//! The parser of document filter expressions such as `total > 10 && paid`: recursive descent with one token of
//! lookahead, so it takes linear time.

mod values;

use std::str::FromStr;

use super::lexer::{Token, tokens};
use super::{
    Aggregate, Comparison, Expression, Filter, Literal, Number, Order, Path, Referrers, Segment,
    Test,
};

/// The maximum nesting of parentheses and negations.
const BRACKETS_MAX: usize = 32;

/// The maximum length of a filter's text.
const TEXT_BYTES_MAX: usize = 16 << 10;

/// The maximum length of a path, including those of enclosing `any` calls. Each segment counts as its name plus
/// [`SEGMENT_BYTES`].
const PATH_BYTES_MAX: usize = 2_048;
const SEGMENT_BYTES: usize = 64;

const FIELD: &str = "a field, as in `total > 10`";
const VALUE: &str = "a value (text needs quotes, another field `@.`)";

/// Each operator, and its mirror for swapped operands.
const COMPARISONS: [(&str, Comparison, Comparison); 6] = [
    ("==", Comparison::Equal, Comparison::Equal),
    ("!=", Comparison::NotEqual, Comparison::NotEqual),
    ("<", Comparison::Less, Comparison::Greater),
    ("<=", Comparison::LessOrEqual, Comparison::GreaterOrEqual),
    (">", Comparison::Greater, Comparison::Less),
    (">=", Comparison::GreaterOrEqual, Comparison::LessOrEqual),
];

/// The text of a filter is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} at column {column} of the filter, {}", found(.rest))]
pub struct ParseError {
    /// The position in characters, from 1.
    pub column: usize,
    /// The expected syntax.
    pub expected: &'static str,
    /// The start of the remaining input.
    pub rest: String,
}

fn found(rest: &str) -> String {
    match rest {
        "" => "where it ends".to_owned(),
        rest => format!("before `{rest}`"),
    }
}

impl ParseError {
    /// Returns the message for a text that need not be a filter, such as a list of fields.
    #[must_use]
    pub fn in_any_text(&self) -> String {
        let (expected, column, found) = (self.expected, self.column, found(&self.rest));
        format!("expected {expected} at column {column}, {found}")
    }

    pub(super) fn new(text: &str, offset: usize, expected: &'static str) -> Self {
        let (before, rest) = text.split_at(offset);
        Self {
            column: before.chars().count() + 1,
            expected,
            rest: rest.chars().take(20).collect(),
        }
    }
}

impl FromStr for Filter {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let mut parser = Parser::new(text)?;
        let filter = parser.or()?;
        match parser.peek(0) {
            Token::End => Ok(filter),
            _ => Err(parser.expected("`&&`, `||` or the end")),
        }
    }
}

impl Order {
    /// Parses sort keys, such as `-created, lower(name), $id`. A `-` means descending, and `none last` or `none first` may follow a key.
    ///
    /// # Errors
    ///
    /// [`ParseError`].
    pub fn parse_list(text: &str) -> Result<Vec<Self>, ParseError> {
        Ok(Parser::new(text)?.separated(Parser::sort_keys)?.concat())
    }
}

impl Aggregate {
    /// Parses aggregates, such as `count, sum(votes) / 2`.
    ///
    /// # Errors
    ///
    /// [`ParseError`].
    pub fn parse_list(text: &str) -> Result<Vec<Self>, ParseError> {
        Parser::new(text)?.separated(|parser| {
            Ok(match parser.sum()? {
                path if path == ["count".into()] => Self::Count,
                path => path.into(),
            })
        })
    }
}

/// Parses what a query includes, such as `member, referrers(notes, booking).limit(3)`. Referrers come with an empty path.
///
/// # Errors
///
/// [`ParseError`].
pub fn parse_includes(text: &str) -> Result<Vec<(Path, Option<Referrers>)>, ParseError> {
    Parser::new(text)?.separated(|parser| {
        Ok(if parser.call("referrers") {
            (Vec::new(), Some(parser.referrers()?))
        } else {
            (parser.path()?, None)
        })
    })
}

/// Parses values, such as `title, address.city, price * 2`.
///
/// # Errors
///
/// [`ParseError`].
pub fn parse_paths(text: &str) -> Result<Vec<Path>, ParseError> {
    Parser::new(text)?.separated(Parser::sum)
}

struct Parser<'a> {
    text: &'a str,
    tokens: Vec<(usize, Token<'a>)>,
    next: usize,
    depth: usize,
    /// The total path length of the enclosing `any` calls.
    outer_bytes: usize,
}

type Parsed<T> = Result<T, ParseError>;

impl<'a> Parser<'a> {
    fn new(text: &'a str) -> Parsed<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(ParseError::new(text, 0, "at most 16 KiB"));
        }
        Ok(Self {
            text,
            tokens: tokens(text)?,
            next: 0,
            depth: 0,
            outer_bytes: 0,
        })
    }

    /// Parses the whole text as items between commas.
    fn separated<T>(mut self, item: fn(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![item(&mut self)?];
        while *self.peek(0) != Token::End {
            self.expect(",", "`,` or the end")?;
            items.push(item(&mut self)?);
        }
        Ok(items)
    }

    fn peek(&self, ahead: usize) -> &Token<'a> {
        self.tokens
            .get(self.next + ahead)
            .map_or(&Token::End, |(_, token)| token)
    }

    fn expected(&self, what: &'static str) -> ParseError {
        self.expected_at(self.next, what)
    }

    fn expected_at(&self, token: usize, what: &'static str) -> ParseError {
        let offset = self
            .tokens
            .get(token)
            .map_or(self.text.len(), |(offset, _)| *offset);
        ParseError::new(self.text, offset, what)
    }

    fn take(&mut self, token: &Token<'_>) -> bool {
        let is_next = self.peek(0) == token;
        self.next += usize::from(is_next);
        is_next
    }

    fn symbol(&mut self, symbol: &'static str) -> bool {
        self.take(&Token::Symbol(symbol))
    }

    fn expect(&mut self, symbol: &'static str, what: &'static str) -> Parsed<()> {
        if self.symbol(symbol) {
            Ok(())
        } else {
            Err(self.expected(what))
        }
    }

    fn nested<T>(&mut self, parse: fn(&mut Self) -> Parsed<T>) -> Parsed<T> {
        if self.depth == BRACKETS_MAX {
            return Err(self.expected("fewer levels of brackets"));
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }

    fn or(&mut self) -> Parsed<Filter> {
        self.joined("||", Filter::Or, |parser| {
            parser.joined("&&", Filter::And, Self::unary)
        })
    }

    fn joined(
        &mut self,
        symbol: &'static str,
        join: fn(Vec<Filter>) -> Filter,
        parse: fn(&mut Self) -> Parsed<Filter>,
    ) -> Parsed<Filter> {
        let mut parts = vec![parse(self)?];
        while self.symbol(symbol) {
            parts.push(parse(self)?);
        }
        Ok(<[Filter; 1]>::try_from(parts).map_or_else(join, |[only]| only))
    }

    fn unary(&mut self) -> Parsed<Filter> {
        if self.symbol("!") {
            return Ok(Filter::Not(Box::new(self.nested(Self::unary)?)));
        }
        if !self.is_value_in_brackets() && self.symbol("(") {
            let filter = self.nested(Self::or)?;
            return self.expect(")", "`)`").map(|()| filter);
        }
        let has_root = *self.peek(0) == Token::Symbol("@");
        let path = self.sum()?;
        if let Some(Expression::Constant(literal)) = Expression::of(&path) {
            return self.after_literal(literal.clone());
        }
        let test = if let Some((comparison, _)) = self.comparison() {
            self.right_side(comparison)?
        } else if self.take(&Token::Name("in")) {
            Test::In(self.list()?)
        } else if self.symbol(".") {
            let bytes = path_bytes(&path) + SEGMENT_BYTES;
            self.outer_bytes += bytes;
            let filter = self.method(path);
            self.outer_bytes -= bytes;
            return filter;
        } else if has_root {
            // JSONPath would test its existence, and `done` alone tests its value.
            return Err(self.expected("a test, such as `== true` or `.is_missing()`"));
        } else if let Some(condition) = values::as_condition(&path) {
            return Ok(condition.clone());
        } else {
            Test::Compare(Comparison::Equal, Literal::Bool(true))
        };
        Ok(Filter::Field(path, test))
    }

    /// A single name is refused: it is mostly text that lacks its quotes.
    fn right_side(&mut self, comparison: Comparison) -> Parsed<Test> {
        let (start, is_name) = (self.next, matches!(self.peek(0), Token::Name(_)));
        let other = match self.sum() {
            Err(_) if self.next == start => return Err(self.expected(VALUE)),
            other => other?,
        };
        match Expression::of(&other) {
            Some(Expression::Constant(literal)) => Ok(Test::Compare(comparison, literal.clone())),
            _ if is_name && self.next == start + 1 => Err(self.expected_at(start, VALUE)),
            _ => Ok(Test::CompareField(comparison, other)),
        }
    }

    /// `10 < total`, or `"ui" in labels`.
    fn after_literal(&mut self, literal: Literal) -> Parsed<Filter> {
        let test = match self.comparison() {
            Some((_, mirrored)) => Test::Compare(mirrored, literal),
            None if self.take(&Token::Name("in")) => Test::Contains(literal),
            None if literal == Literal::Bool(true) => return Ok(Filter::TRUE),
            None if literal == Literal::Bool(false) => return Ok(Filter::FALSE),
            None => return Err(self.expected("an operator such as `==`")),
        };
        let (start, path) = (self.next, self.sum()?);
        match Expression::of(&path) {
            Some(Expression::Constant(_)) => Err(self.expected_at(start, FIELD)),
            _ => Ok(Filter::Field(path, test)),
        }
    }

    fn comparison(&mut self) -> Option<(Comparison, Comparison)> {
        let found = COMPARISONS
            .into_iter()
            .find(|(symbol, ..)| self.symbol(symbol));
        found.map(|(_, comparison, mirrored)| (comparison, mirrored))
    }

    fn path(&mut self) -> Parsed<Path> {
        let path = match self.peek(0) {
            Token::Symbol("@") => Vec::new(),
            Token::Symbol("$id") => vec![Segment::Id],
            Token::Name(name) => vec![Segment::Name((*name).to_owned())],
            _ => return Err(self.expected(FIELD)),
        };
        self.next += 1;
        self.steps(path)
    }

    /// Parses the further steps of a path.
    fn steps(&mut self, mut path: Path) -> Parsed<Path> {
        loop {
            if self.outer_bytes + path_bytes(&path) > PATH_BYTES_MAX {
                return Err(self.expected("a shorter path"));
            }
            let (segment, tokens) = match (self.peek(0), self.peek(1), self.peek(2)) {
                (Token::Symbol("."), Token::Name("referrers"), Token::Symbol("(")) => {
                    self.next += 3;
                    return self.subquery(path);
                }
                (Token::Symbol("."), Token::Name(_), Token::Symbol("(")) => return Ok(path),
                (Token::Symbol("."), Token::Symbol("$id"), _) => (Some(Segment::Id), 2),
                (Token::Symbol("."), Token::Name(name), _) => {
                    (Some(Segment::Name((*name).to_owned())), 2)
                }
                (Token::Symbol("["), Token::Literal(key), Token::Symbol("]")) => (segment(key), 3),
                (Token::Symbol("::"), Token::Name(name), _) => {
                    (Some(Segment::Member((*name).to_owned())), 2)
                }
                (Token::Symbol("::"), Token::Literal(Literal::Text(name)), _) => {
                    (Some(Segment::Member(name.clone())), 2)
                }
                (Token::Symbol("." | "["), ..) => (None, 0),
                _ => return Ok(path),
            };
            path.push(segment.ok_or_else(|| self.expected(r#"`.field`, `[0]` or `["field"]`"#))?);
            self.next += tokens;
        }
    }

    fn method(&mut self, mut path: Path) -> Parsed<Filter> {
        let (start, name) = (self.next, self.peek(0).clone());
        self.next += 2;
        let test = match name {
            Token::Name("any") => Test::Any(Box::new(self.nested(Self::or)?)),
            Token::Name("contains") => Test::Contains(self.value()?),
            Token::Name("is_missing") => Test::IsMissing,
            Token::Name("all") => Test::Any(Box::new(!self.nested(Self::or)?)),
            Token::Name("is_empty") => {
                path.push(Segment::Length);
                Test::Compare(Comparison::Equal, Literal::Number(Number::Unsigned(0)))
            }
            Token::Name(name @ ("starts_with" | "ends_with")) => match self.literal() {
                Some(Literal::Text(text)) if name == "ends_with" => Test::EndsWith(text),
                Some(Literal::Text(text)) => Test::StartsWith(text),
                _ => return Err(self.expected_at(start + 2, "text in quotes")),
            },
            _ => {
                return Err(self.expected_at(
                    start,
                    "`all`, `any`, `contains`, `ends_with`, `is_empty`, `is_missing` or \
                     `starts_with`",
                ));
            }
        };
        self.expect(")", "`)`")?;
        let filter = Filter::Field(path, test);
        Ok(if name == Token::Name("all") {
            !filter
        } else {
            filter
        })
    }

    fn list(&mut self) -> Parsed<Vec<Literal>> {
        self.expect("[", "a list such as `[1, 2]`")?;
        let mut values = Vec::new();
        while !self.symbol("]") {
            values.push(self.value()?);
            if *self.peek(0) != Token::Symbol("]") {
                self.expect(",", "`,` or `]`")?;
            }
        }
        Ok(values)
    }

    fn literal(&mut self) -> Option<Literal> {
        let literal = match self.peek(0) {
            Token::Literal(literal) => literal.clone(),
            Token::Name("null") => Literal::Null,
            Token::Name(name) => Literal::Bool(name.parse().ok()?),
            _ => return None,
        };
        self.next += 1;
        Some(literal)
    }

    fn value(&mut self) -> Parsed<Literal> {
        self.literal().ok_or_else(|| self.expected(VALUE))
    }
}

fn path_bytes(path: &[Segment]) -> usize {
    let bytes = |segment: &Segment| match segment {
        Segment::Name(name) | Segment::Member(name) => SEGMENT_BYTES + name.len(),
        _ => SEGMENT_BYTES,
    };
    path.iter().map(bytes).sum()
}

fn segment(key: &Literal) -> Option<Segment> {
    match key {
        Literal::Text(name) => Some(Segment::Name(name.clone())),
        Literal::Number(Number::Unsigned(index)) => (*index).try_into().ok().map(Segment::Index),
        Literal::Number(Number::Signed(index)) => (*index).try_into().ok().map(Segment::Index),
        _ => None,
    }
}

//! The parser's rules for values: arithmetic, functions, aggregates and referrers.

use super::{COMPARISONS, Parsed, Parser, Token};
use crate::expr::syntax::Function::{self, Add, Divide, Multiply, Remainder, Subtract};
use crate::expr::syntax::{
    Aggregate, Expression, Filter, Literal, Number, Order, Path, Referrers, Segment,
};
use crate::value::names::{CollectionName, Qualified};

const FUNCTIONS: [Function; 9] = [
    Function::AddSeconds,
    Function::Coalesce,
    Function::Day,
    Function::Left,
    Function::Month,
    Function::Round,
    Function::SecondsSince,
    Function::Week,
    Function::Year,
];

const AGGREGATES: [fn(Path) -> Aggregate; 5] = [
    Aggregate::Average,
    Aggregate::CountDistinct,
    Aggregate::Max,
    Aggregate::Min,
    Aggregate::Sum,
];

impl Parser<'_> {
    /// Parses any value.
    pub(super) fn sum(&mut self) -> Parsed<Path> {
        self.chain(&[Add, Subtract], |parser| {
            parser.chain(&[Multiply, Divide, Remainder], Self::operand)
        })
    }

    fn chain(
        &mut self,
        operators: &[Function],
        parse: fn(&mut Self) -> Parsed<Path>,
    ) -> Parsed<Path> {
        let mut value = parse(self)?;
        while let Some(operator) = operators.iter().find(|one| self.symbol(one.name())) {
            value = operator.of(value, parse(self)?);
        }
        Ok(value)
    }

    fn operand(&mut self) -> Parsed<Path> {
        if let Some(literal) = self.literal() {
            return Ok(literal.into_path());
        }
        if self.symbol("(") {
            return self.closed(Self::sum);
        }
        match (self.peek(0), self.peek(1)) {
            (Token::Name(_), Token::Symbol("(")) => self.function(),
            _ => self.path(),
        }
    }

    fn function(&mut self) -> Parsed<Path> {
        for (name, segment) in [
            ("lower", Segment::Lower),
            ("len", Segment::Length),
            ("each", Segment::Each),
        ] {
            if self.call(name) {
                let mut path = self.closed(Self::sum)?;
                path.push(segment);
                return if name == "each" {
                    self.steps(path)
                } else {
                    Ok(path)
                };
            }
        }
        if self.call("referrers") {
            return self.subquery(Vec::new());
        }
        let expression = if self.call("if") {
            let condition = self.nested(Self::or)?;
            self.expect(",", "`,`")?;
            Expression::Choice(condition, self.arguments(Self::sum)?)
        } else if let Some(function) = FUNCTIONS.into_iter().find(|one| self.call(one.name())) {
            Expression::Call(function, self.arguments(Self::sum)?)
        } else {
            Expression::Aggregate(self.aggregate(
                "`add_seconds`, `average`, `coalesce`, `count`, `count_distinct`, `day`, `each`, \
                 `if`, `left`, `len`, `lower`, `max`, `min`, `month`, `referrers`, `round`, \
                 `seconds_since`, `sum`, `week` or `year`",
            )?)
        };
        Ok(expression.into_path())
    }

    fn aggregate(&mut self, expected: &'static str) -> Parsed<Aggregate> {
        if self.call("count") {
            return self
                .expect(")", "`)`, since `count()` takes no argument")
                .map(|()| Aggregate::Count);
        }
        let found = AGGREGATES
            .into_iter()
            .find(|one| self.call(one(Vec::new()).name()));
        let aggregate = found.ok_or_else(|| self.expected(expected))?;
        self.closed(Self::sum).map(aggregate)
    }

    /// Parses what follows `referrers(`, up to its result.
    pub(super) fn subquery(&mut self, parent: Path) -> Parsed<Path> {
        const RESULTS: &str =
            "`.where(..)`, `.order(..)`, `.limit(..)`, `.exists()`, or an aggregate";
        let referrers = self.referrers()?;
        self.expect(".", RESULTS)?;
        if self.call("exists") {
            return self
                .expect(")", "`)`")
                .map(|()| referrers.exists(parent).into_path());
        }
        Ok(referrers.aggregate(parent, self.aggregate(RESULTS)?))
    }

    /// Parses what follows `referrers(`, without a result.
    pub(super) fn referrers(&mut self) -> Parsed<Referrers> {
        let name = match self.peek(0) {
            Token::Name(name) => (*name).to_owned(),
            Token::Literal(Literal::Text(name)) => name.clone(),
            _ => return Err(self.expected("a collection, as in `referrers(orders, customer)`")),
        };
        self.next += 1;
        self.expect(
            ",",
            "`,` and its field (a name with `-` or `.` needs quotes)",
        )?;
        let mut referrers = Referrers::new(CollectionName::private(name), self.closed(Self::path)?);
        while self.symbol(".") {
            if self.call("where") {
                referrers.filter = referrers.filter & self.closed(Self::or)?;
            } else if self.call("order") {
                referrers
                    .order
                    .extend(self.arguments(Self::sort_keys)?.concat());
            } else if self.call("limit") {
                referrers.limit = Some(self.closed(Self::limit)?);
            } else {
                self.next -= 1;
                break;
            }
        }
        Ok(referrers)
    }

    fn limit(&mut self) -> Parsed<u64> {
        match (self.next, self.literal()) {
            (_, Some(Literal::Number(Number::Unsigned(limit)))) => {
                Ok(limit.try_into().unwrap_or(u64::MAX))
            }
            (start, _) => Err(self.expected_at(start, "a number of documents")),
        }
    }

    /// Parses one sort key, which becomes two if it moves `None`. `-a + b` would be ambiguous, and needs parentheses.
    pub(super) fn sort_keys(&mut self) -> Parsed<Vec<Order>> {
        let (descending, start) = (self.symbol("-"), self.next);
        let path = if descending {
            self.operand()?
        } else {
            self.sum()?
        };
        // SQL means a column by `order by 1`.
        if let Some(Expression::Constant(_)) = Expression::of(&path) {
            return Err(self.expected_at(start, super::FIELD));
        }
        let key = Order { path, descending };
        if !self.take(&Token::Name("none")) {
            return Ok(vec![key]);
        }
        let is_last = self.take(&Token::Name("last"));
        if !is_last && !self.take(&Token::Name("first")) {
            return Err(self.expected("`first` or `last`"));
        }
        Ok(key.of_none(is_last).into_iter().chain([key]).collect())
    }

    /// Takes a name and its opening parenthesis, if they are next.
    pub(super) fn call(&mut self, name: &str) -> bool {
        *self.peek(1) == Token::Symbol("(") && self.take(&Token::Name(name)) && self.symbol("(")
    }

    /// Parses an item, and the closing parenthesis after it.
    fn closed<T>(&mut self, item: fn(&mut Self) -> Parsed<T>) -> Parsed<T> {
        let item = self.nested(item)?;
        self.expect(")", "`)`").map(|()| item)
    }

    fn arguments<T>(&mut self, item: fn(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![self.nested(item)?];
        while self.symbol(",") {
            items.push(self.nested(item)?);
        }
        self.expect(")", "`,` or `)`").map(|()| items)
    }

    /// Whether the next parenthesis opens a value and no condition, which the token after its end tells.
    pub(super) fn is_value_in_brackets(&self) -> bool {
        let (mut ahead, mut depth) = (0, 0);
        while ahead == 0 || depth > 0 {
            match self.peek(ahead) {
                Token::Symbol("(") => depth += 1,
                Token::Symbol(")") => depth -= 1,
                Token::End => return false,
                _ => {}
            }
            ahead += 1;
        }
        match self.peek(ahead) {
            Token::Symbol("+" | "-" | "*" | "/" | "%") | Token::Name("in") => true,
            Token::Symbol(symbol) => COMPARISONS.iter().any(|(other, ..)| other == symbol),
            _ => false,
        }
    }
}

/// The inverse of [`Filter::into_path`].
pub(super) fn as_condition(path: &[Segment]) -> Option<&Filter> {
    let (branches, condition) = Expression::of(path)?.operands();
    condition.filter(|_| *branches == [true, false].map(|value| Literal::Bool(value).into_path()))
}

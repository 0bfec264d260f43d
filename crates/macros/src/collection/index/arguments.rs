//! Parsing and validation of the arguments of `#[index(..)]`.

use syn::ext::IdentExt;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::{Error, Expr, Field, Ident, LitStr, Result, Token, Type, parenthesized, token};

use crate::field_path::FieldPath;
use crate::syntax::{last_segment, option_content};

/// The arguments of one attribute.
#[derive(Default)]
pub struct Arguments {
    pub keys: Vec<Key>,
    pub policy: Option<Ident>,
    pub name: Option<Ident>,
    pub version: Option<Expr>,
    pub condition: Option<Expr>,
    pub values: Option<Vec<Value>>,
}

/// A part of the index's key.
pub struct Key {
    pub field: FieldPath,
    /// Whether there is an entry for each element of the field.
    pub is_each: bool,
    pub is_lower: bool,
    pub is_descending: bool,
}

/// One reduction of an index.
pub struct Value {
    pub reduction: Ident,
    pub field: Option<FieldPath>,
}

/// Each reduction's name, its type, and whether it takes a field.
const REDUCTIONS: [(&str, &str, bool); 7] = [
    ("count", "Count", false),
    ("sum", "Sum", true),
    ("min", "Min", true),
    ("max", "Max", true),
    ("average", "Average", true),
    ("first", "First", true),
    ("last", "Last", true),
];

impl Parse for Arguments {
    fn parse(input: ParseStream) -> Result<Self> {
        let mut arguments = Self::default();
        while !input.is_empty() {
            arguments.parse_next(input)?;
            if !input.is_empty() {
                input.parse::<Token![,]>()?;
            }
        }
        Ok(arguments)
    }
}

pub const NO_FIELD: &str =
    "say which fields the index is over: `#[index(field)]` or `#[index(first, second)]`";

impl Arguments {
    /// Whether every document must have a key of its own, so that only one could have `None`.
    pub fn is_always_unique(&self) -> bool {
        self.condition.is_none()
            && self
                .policy
                .as_ref()
                .is_some_and(|policy| policy == "unique")
    }

    fn parse_next(&mut self, input: ParseStream) -> Result<()> {
        if let Some(text) = input.parse::<Option<LitStr>>()? {
            let message = format!("write the field without quotes: `{}`", text.value());
            return Err(Error::new(text.span(), message));
        }
        let word = input.fork().call(Ident::parse_any)?;
        if input.peek2(Token![=]) {
            input.call(Ident::parse_any)?;
            input.parse::<Token![=]>()?;
            return match word.to_string().as_str() {
                "name" => set(&mut self.name, &word, function_name(input)?),
                "version" => set(&mut self.version, &word, input.parse()?),
                "where" => set(&mut self.condition, &word, condition(input)?),
                "reduce" => set(&mut self.values, &word, Value::parse_all(input)?),
                _ => Err(Error::new(
                    word.span(),
                    "`#[index(..)]` accepts fields, `each(field)`, `lower(field)`, `desc(field)`, \
                     `unique`, `eager`, `where = ..`, `name = ..`, `reduce = ..` and `version = \
                     ..`",
                )),
            };
        }
        if word == "unique" || word == "eager" {
            return set(&mut self.policy, &word, input.parse()?);
        }
        if word == "where" {
            return Err(Error::new(word.span(), NO_CLOSURE));
        }
        let key = input.parse::<Key>()?;
        if key.is_each && self.keys.iter().any(|key| key.is_each) {
            return Err(Error::new(
                key.field.first.span(),
                "only one field may have `each`",
            ));
        }
        self.keys.push(key);
        Ok(())
    }
}

impl Parse for Key {
    fn parse(input: ParseStream) -> Result<Self> {
        if !input.peek2(token::Paren) {
            let field = input.parse::<FieldPath>()?;
            if !input.is_empty() && !input.peek(Token![,]) {
                return Err(
                    input.error("expected `,`: a modifier encloses its field, as in `desc(field)`")
                );
            }
            return Ok(Self {
                field,
                is_each: false,
                is_lower: false,
                is_descending: false,
            });
        }
        let modifier = input.call(Ident::parse_any)?;
        let content;
        parenthesized!(content in input);
        if input.peek(Token![.]) {
            return Err(input.error(
                "a modifier encloses the whole path, as in `lower(address.city)`; a view can \
                 index a field of each element",
            ));
        }
        let mut key = content.parse::<Self>()?;
        let flag = match modifier.to_string().as_str() {
            "each" => &mut key.is_each,
            "lower" => &mut key.is_lower,
            "desc" => &mut key.is_descending,
            _ => {
                return Err(Error::new(
                    modifier.span(),
                    "expected `each`, `lower` or `desc`; a view can compute other keys",
                ));
            }
        };
        if std::mem::replace(flag, true) || !content.is_empty() {
            return Err(Error::new(
                modifier.span(),
                format!("`{modifier}` applies once, to one field"),
            ));
        }
        Ok(key)
    }
}

const NO_CLOSURE: &str =
    "a condition is a closure, as in `filter`: `where = |b| b.deleted.eq(false)`";

fn condition(input: ParseStream) -> Result<Expr> {
    if !input.peek(Token![|]) {
        return Err(input.error(NO_CLOSURE));
    }
    input.parse()
}

fn function_name(input: ParseStream) -> Result<Ident> {
    let Some(text) = input.parse::<Option<LitStr>>()? else {
        return input.call(Ident::parse_any);
    };
    let name = text.value().replace('-', "_");
    let message = format!("the name is that of a function: write `name = {name}`");
    Err(Error::new(text.span(), message))
}

fn set<T>(slot: &mut Option<T>, name: &Ident, value: T) -> Result<()> {
    if slot.is_some() {
        let message = if name == "unique" || name == "eager" {
            "an index is `unique` or `eager`: a unique one is always eager".to_owned()
        } else {
            format!("the argument `{name}` is given twice")
        };
        return Err(Error::new(name.span(), message));
    }
    *slot = Some(value);
    Ok(())
}

impl Key {
    pub fn optional_and_unique(&self) -> String {
        let name = &self.field;
        format!(
            "`{name}` is optional, so only one document could lack it: `each({name})` indexes \
             only the documents that have it"
        )
    }

    /// Reports mistakes for which the compiler's own errors would be obscure.
    pub fn check(&self, fields: &[&Field], is_unique: bool) -> Result<()> {
        let name = &self.field.first;
        let ty = &field_named(fields, name)?.ty;
        let is_nested = !self.field.nested.is_empty();
        let message = match Cardinality::of(ty) {
            Cardinality::Other if is_nested => return Ok(()),
            _ if is_nested => format!(
                "`{name}` is not a struct, and has no fields; a view can index those of a list's \
                 elements"
            ),
            _ if option_content(ty).is_some() && is_unique && !self.is_each => {
                self.optional_and_unique()
            }
            Cardinality::One
                if self.is_lower && last_segment(ty).is_some_and(|(ty, _)| ty != "String") =>
            {
                format!("`{name}` is not text, and has no lower case")
            }
            Cardinality::One if self.is_each => {
                format!("`{name}` has one value: write it without `each`")
            }
            Cardinality::Several if !self.is_each => {
                format!(
                    "`{name}` has several values: `each({name})` makes an entry for each of them"
                )
            }
            _ => return Ok(()),
        };
        Err(Error::new(name.span(), message))
    }
}

impl Value {
    /// The name of the reduction's type.
    pub fn type_name(&self) -> Ident {
        let known = REDUCTIONS.iter().find(|(name, ..)| self.reduction == name);
        Ident::new(
            known.map_or("Count", |(_, name, _)| *name),
            self.reduction.span(),
        )
    }

    pub fn check(&self, fields: &[&Field]) -> Result<()> {
        let Some(FieldPath { first: field, .. }) = &self.field else {
            return Ok(());
        };
        let ty = &field_named(fields, field)?.ty;
        let is_number = !matches!(
            last_segment(ty),
            Some((name, _)) if name == "String" || name == "bool" || name == "char"
        );
        if is_number || (self.reduction != "sum" && self.reduction != "average") {
            return Ok(());
        }
        let message = format!("`{field}` is not a number, and has no {}", self.reduction);
        Err(Error::new(field.span(), message))
    }

    /// One reduction, or several in parentheses.
    fn parse_all(input: ParseStream) -> Result<Vec<Self>> {
        if !input.peek(token::Paren) {
            return Ok(vec![input.parse()?]);
        }
        let content;
        parenthesized!(content in input);
        let values = Punctuated::<Self, Token![,]>::parse_terminated(&content)?;
        Ok(values.into_iter().collect())
    }
}

impl Parse for Value {
    fn parse(input: ParseStream) -> Result<Self> {
        let reduction = input.call(Ident::parse_any)?;
        let Some((name, _, is_of_field)) = REDUCTIONS.iter().find(|(name, ..)| reduction == name)
        else {
            return Err(Error::new(
                reduction.span(),
                "expected `count`, `sum(field)`, `min(field)`, `max(field)`, `average(field)`, \
                 `first(field)` or `last(field)`",
            ));
        };
        if !is_of_field {
            let field = None;
            return Ok(Self { reduction, field });
        }
        if !input.peek(token::Paren) {
            let message = format!("say of which field: `{name}(field)`");
            return Err(Error::new(reduction.span(), message));
        }
        let content;
        parenthesized!(content in input);
        let field = Some(content.parse()?);
        Ok(Self { reduction, field })
    }
}

pub fn field_named<'a>(fields: &[&'a Field], name: &Ident) -> Result<&'a Field> {
    let found = fields
        .iter()
        .find(|field| field.ident.as_ref() == Some(name));
    found.copied().ok_or_else(|| {
        let names = fields.iter().filter_map(|field| field.ident.as_ref());
        let names: Vec<_> = names.map(|name| format!("`{name}`")).collect();
        let message = format!(
            "there is no field `{name}`, but {}; besides fields there are `unique` and `eager`",
            names.join(", ")
        );
        Error::new(name.span(), message)
    })
}

/// The cardinality of a type, guessed from its name.
enum Cardinality {
    One,
    Several,
    Other,
}

impl Cardinality {
    fn of(ty: &Type) -> Self {
        const ONE: [&str; 17] = [
            "String", "bool", "char", "u8", "u16", "u32", "u64", "u128", "usize", "i8", "i16",
            "i32", "i64", "i128", "isize", "f32", "f64",
        ];
        const SEVERAL: [&str; 5] = ["Vec", "VecDeque", "HashSet", "BTreeSet", "LinkedList"];
        let Some((name, inner)) = last_segment(ty) else {
            return Self::Other;
        };
        let is_byte = |ty| matches!(last_segment(ty), Some((name, None)) if name == "u8");
        if ONE.iter().any(|one| name == one) {
            Self::One
        } else if SEVERAL.iter().any(|several| name == several) && !inner.is_some_and(is_byte) {
            Self::Several
        } else {
            Self::Other
        }
    }
}

//! Parsing and validation of the arguments of `#[index(..)]`.

use syn::ext::IdentExt;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::{
    Error, Expr, Field, GenericArgument, Ident, LitStr, PathArguments, Result, Token, Type,
    parenthesized, token,
};

/// The arguments of one attribute.
#[derive(Default)]
pub struct Arguments {
    pub keys: Vec<Key>,
    pub policy: Option<Ident>,
    pub name: Option<Ident>,
    pub version: Option<Expr>,
    pub values: Option<Vec<Value>>,
}

/// A part of the index's key.
pub struct Key {
    pub field: Ident,
    /// Whether there is an entry for each element of the field.
    pub is_each: bool,
}

/// One reduction of an index.
pub struct Value {
    pub reduction: Ident,
    pub field: Option<Ident>,
}

/// Each reduction's name, its type, and whether it takes a field.
pub const REDUCTIONS: [(&str, &str, bool); 7] = [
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
    fn parse_next(&mut self, input: ParseStream) -> Result<()> {
        if let Some(text) = input.parse::<Option<LitStr>>()? {
            let message = format!("write the field without quotes: `{}`", text.value());
            return Err(Error::new(text.span(), message));
        }
        let word = input.call(Ident::parse_any)?;
        if input.peek(Token![.]) {
            return Err(Error::new(
                word.span(),
                "an index is over fields of the collection itself: for nested fields write a view, and list it in `views`",
            ));
        }
        if input.parse::<Option<Token![=]>>()?.is_some() {
            return match word.to_string().as_str() {
                "name" => set(&mut self.name, &word, function_name(input)?),
                "version" => set(&mut self.version, &word, input.parse()?),
                "reduce" => set(&mut self.values, &word, Value::parse_all(input)?),
                _ => Err(Error::new(
                    word.span(),
                    "`#[index(..)]` accepts fields, `each(field)`, `unique`, `eager`, `name = ..`, `reduce = ..` and `version = ..`",
                )),
            };
        }
        if word == "unique" || word == "eager" {
            return set(&mut self.policy, &word, word.clone());
        }
        let is_each = word == "each" && input.peek(token::Paren);
        let field = if is_each {
            let content;
            parenthesized!(content in input);
            content.call(Ident::parse_any)?
        } else {
            word
        };
        if is_each && self.keys.iter().any(|key| key.is_each) {
            return Err(Error::new(field.span(), "only one field may have `each`"));
        }
        self.keys.push(Key { field, is_each });
        Ok(())
    }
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
    /// Reports mistakes for which the compiler's own errors would be obscure.
    pub fn check(&self, fields: &[&Field], is_unique: bool) -> Result<()> {
        let name = &self.field;
        let ty = &field_named(fields, name)?.ty;
        let is_option = matches!(last_segment(ty), Some((name, _)) if name == "Option");
        let message = match Cardinality::of(ty) {
            _ if is_option && is_unique && !self.is_each => format!(
                "`{name}` is optional, so only one document could lack it: `each({name})` indexes only the documents that have it"
            ),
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
    pub fn check(&self, fields: &[&Field]) -> Result<()> {
        let Some(field) = &self.field else {
            return Ok(());
        };
        let ty = &field_named(fields, field)?.ty;
        let is_number = !matches!(last_segment(ty), Some((name, _)) if name == "String" || name == "bool" || name == "char");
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
                "expected `count`, `sum(field)`, `min(field)`, `max(field)`, `average(field)`, `first(field)` \
                 or `last(field)`",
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
        let field = Some(content.call(Ident::parse_any)?);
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

/// `Vec` and `u8` of `std::vec::Vec<u8>`.
pub fn last_segment(ty: &Type) -> Option<(&Ident, Option<&Type>)> {
    let Type::Path(path) = ty else {
        return None;
    };
    let word = path.path.segments.last()?;
    let inner = match &word.arguments {
        PathArguments::AngleBracketed(arguments) => match arguments.args.first() {
            Some(GenericArgument::Type(ty)) => Some(ty),
            _ => None,
        },
        _ => None,
    };
    Some((&word.ident, inner))
}

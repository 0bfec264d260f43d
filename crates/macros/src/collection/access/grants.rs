//! Code generation for the grants of `#[access(..)]`, such as `member | anyone.when(public)`.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::{BinOp, Error, Expr, ExprLit, Ident, Lit, Result, UnOp};

use super::{Arguments, Derive, option};
use crate::syntax::option_content;

const GRANTS: &str = "expected `anyone`, `users`, `member`, `owner`, `user(field)`, \
                      `parent(field)`, `nobody` or a role such as `Role::Owner`, joined by `|`; \
                      each may end in `.when(..)`";
const CONDITIONS: &str = "expected `field`, `!field` or `field == value`, joined by `&&`";

pub(super) struct Parser<'a> {
    pub derive: &'a Derive<'a>,
    pub arguments: &'a Arguments,
    /// The field of the `parent(..)` grants so far.
    pub parent: Option<&'a Ident>,
}

impl<'a> Parser<'a> {
    /// Returns the expression of a list of grants.
    pub fn list(&mut self, grants: Option<&'a Expr>, is_read: bool) -> Result<TokenStream> {
        let grants = grants
            .map(|grants| self.grants(grants, is_read))
            .transpose()?;
        Ok(quote!(::std::vec![#grants]))
    }

    /// Returns the expressions of grants, each with a comma.
    fn grants(&mut self, grants: &'a Expr, is_read: bool) -> Result<TokenStream> {
        let (group, condition) = match grants {
            Expr::Group(group) => return self.grants(&group.expr, is_read),
            Expr::Binary(either) if matches!(either.op, BinOp::BitOr(_)) => {
                return [&either.left, &either.right]
                    .into_iter()
                    .map(|side| self.grants(side, is_read))
                    .collect();
            }
            Expr::MethodCall(call) if call.method == "when" && call.args.len() == 1 => {
                (&*call.receiver, call.args.first())
            }
            _ if word(grants).is_some_and(|name| name == "nobody") => return Ok(TokenStream::new()),
            _ => (grants, None),
        };
        let (core, mut fields) = (self.derive.core, Vec::new());
        let group = self.group(group, is_read, &mut fields)?;
        let when = condition
            .map(|condition| self.conditions(condition, &mut fields))
            .transpose()?;
        let index = option(self.index(fields).filter(|_| is_read));
        Ok(quote!(#core::internal::catalog::rules::Grant {
            group: #group,
            when: ::std::vec![#when],
            index: #index,
        },))
    }

    /// Returns the expression of a group, and adds the fields that decide it.
    fn group(
        &mut self,
        group: &'a Expr,
        is_read: bool,
        fields: &mut Vec<&'a Ident>,
    ) -> Result<TokenStream> {
        let (core, members, scope) = (
            self.derive.core,
            self.arguments.members.get(),
            self.arguments.scope.get(),
        );
        let variants = quote!(#core::internal::catalog::rules::Group);
        let (name, field) = match group {
            Expr::Call(call) if call.args.len() == 1 => (word(&call.func), word(&call.args[0])),
            _ => (word(group), None),
        };
        let is_word = word(group).is_some();
        let problem = match (name.map(Ident::to_string).as_deref(), field) {
            (Some("user"), Some(field)) if Some(field) == scope => {
                "this field is the scope: write `owner` or `member`"
            }
            (Some("user"), Some(field)) => {
                fields.push(field);
                let is_optional = |name| {
                    self.derive
                        .field(name)
                        .is_ok_and(|scope| option_content(&scope.ty).is_some())
                };
                fields.extend(scope.filter(|name| members.is_some() && !is_optional(name)));
                return self
                    .derive
                    .user(field, true)
                    .map(|column| quote!(#variants::User(#column)));
            }
            (Some("parent"), Some(_)) if scope.is_some() => {
                "the parent takes the place of the scope: remove `scope` and `members`"
            }
            (Some("parent"), Some(field)) if *self.parent.get_or_insert(field) != field => {
                "a document has only one parent"
            }
            (Some("parent"), Some(field)) => {
                fields.push(field);
                return Ok(if is_read {
                    quote!(#variants::ParentReaders)
                } else {
                    quote!(#variants::ParentWriters)
                });
            }
            (Some("user" | "parent"), None) => {
                "expected one field, as in `user(author)` or `parent(post)`"
            }
            (Some("anyone"), _) if is_word => return Ok(quote!(#variants::Anyone)),
            (Some("users"), _) if is_word => return Ok(quote!(#variants::Users)),
            (Some("member"), _) if members.is_none() => {
                "`member` needs `scope = ..` and `members = ..`; if the scope is a user, write \
                 `owner`"
            }
            (Some("owner"), _) if members.is_some() => {
                "a scope with `members` has no `owner`: name a role, or `user(field)`"
            }
            (Some("owner"), _) if scope.is_none() => {
                "`owner` needs the field with the user's id: add `scope = ..`"
            }
            (Some("member" | "owner"), _) if is_word => {
                fields.extend(scope);
                return Ok(quote!(#variants::Member));
            }
            (Some(other), _) if other.starts_with(char::is_lowercase) => GRANTS,
            _ if !may_be_role(group) => GRANTS,
            _ if members.is_none() => {
                "a role needs the collection of memberships: add `members = ..`"
            }
            _ => {
                fields.extend(scope);
                let role = constant(group);
                return Ok(
                    quote!(#core::internal::derive_support::access::role::<#members>(#role)?),
                );
            }
        };
        Err(Error::new_spanned(group, problem))
    }

    /// Returns the expressions of conditions, each with a comma, and adds their fields.
    fn conditions(&self, condition: &'a Expr, fields: &mut Vec<&'a Ident>) -> Result<TokenStream> {
        let (field, value) = match condition {
            Expr::Binary(both) if matches!(both.op, BinOp::And(_)) => {
                return [&both.left, &both.right]
                    .into_iter()
                    .map(|side| self.conditions(side, fields))
                    .collect();
            }
            Expr::Binary(test) if matches!(test.op, BinOp::Eq(_)) => {
                (&*test.left, constant(&test.right))
            }
            Expr::Unary(test) if matches!(test.op, UnOp::Not(_)) => (&*test.expr, quote!(false)),
            _ => (condition, quote!(true)),
        };
        let name = word(field).ok_or_else(|| Error::new_spanned(condition, CONDITIONS))?;
        if fields.contains(&name) {
            return Err(Error::new(
                name.span(),
                format!("this grant tests `{name}` already"),
            ));
        }
        fields.push(name);
        let (ty, text) = (&self.derive.field(name)?.ty, name.unraw().to_string());
        Ok(quote!(__declaration.condition::<#ty>(#text, #value)?,))
    }

    /// Returns the expression of the index of a grant, unless that of the scope or the parent serves it.
    fn index(&self, mut fields: Vec<&Ident>) -> Option<TokenStream> {
        let anchor = self.arguments.scope.get().or(self.parent);
        // Every entry ends with the id.
        fields.retain(|name| {
            Some(*name) != anchor
                || self
                    .derive
                    .field(name)
                    .is_ok_and(|field| !crate::fields::is_id(field))
        });
        fields.iter().find(|name| Some(**name) != anchor)?;
        let texts: Vec<_> = fields.iter().map(|name| name.unraw().to_string()).collect();
        let (name, read) = (
            format!("_read-{}", texts.join("-")),
            self.derive.reader(&fields),
        );
        Some(quote!(__declaration.read_index(#name, &[#(#texts),*], #read)?))
    }
}

fn may_be_role(expression: &Expr) -> bool {
    match expression {
        Expr::MethodCall(call) => word(&call.receiver).is_none(),
        Expr::Binary(_) | Expr::Array(_) | Expr::Closure(_) | Expr::Paren(_) | Expr::Unary(_) => {
            false
        }
        _ => true,
    }
}

/// Lets a string literal stand for a `String`.
fn constant(value: &Expr) -> TokenStream {
    let Expr::Lit(ExprLit {
        lit: Lit::Str(text),
        ..
    }) = value
    else {
        return quote!(#value);
    };
    quote_spanned!(text.span()=> ::core::convert::From::from(#text))
}

fn word(expression: &Expr) -> Option<&Ident> {
    match expression {
        Expr::Path(path) => path.path.get_ident(),
        _ => None,
    }
}

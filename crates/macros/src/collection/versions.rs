//! Code generation for schema evolution: reading the older document types listed in `previous = [NoteV1, NoteV2]`,
//! oldest first.
//!
//! The current version is the length of this list plus one, so `_` is a placeholder for a retired type.

use proc_macro2::{Ident, Literal, Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{DeriveInput, Error, Path, Result, Type, TypePath, parse_quote};

use super::expires;
use crate::arguments::Once;
use crate::definitions::impl_header;

pub struct Versions<'a> {
    /// The number of leading `_` placeholders.
    retired: u16,
    /// The types of the others, in their order.
    types: Vec<&'a Type>,
}

impl<'a> Versions<'a> {
    /// Validates the list, if there is one.
    pub fn find(previous: &'a [Type], serialization: &Once<TypePath>) -> Result<Option<Self>> {
        let Some(first) = previous.first() else {
            return Ok(None);
        };
        let word = serialization
            .get()
            .and_then(|format| format.path.get_ident());
        let message = match word.map(ToString::to_string).as_deref() {
            Some("None") => {
                "with `serialization = None`, the program reads previous versions itself: remove \
                 `previous`, or name a format"
            }
            Some("Key") => {
                "contents that are `serialization = Key` have no version: remove `previous`, or \
                 name another format"
            }
            _ => return Self::of(previous).map(Some),
        };
        Err(Error::new_spanned(first, message))
    }

    fn of(previous: &'a [Type]) -> Result<Self> {
        let is_retired = |version: &&Type| matches!(version, Type::Infer(_));
        let retired = previous.iter().take_while(is_retired).count();
        let types = previous.iter().skip(retired).collect::<Vec<_>>();
        if let Some(gap) = types.iter().find(|version| is_retired(version)) {
            return Err(Error::new_spanned(
                gap,
                "`_` stands for the oldest versions alone: those before it need it to be converted",
            ));
        }
        let many = |_| Error::new_spanned(types.last(), "there are more than 65,534 versions");
        u16::try_from(previous.len() + 1).map_err(many)?;
        let retired = u16::try_from(retired).map_err(many)?;
        Ok(Self { retired, types })
    }

    /// `fn version()`, for `Collection`.
    pub fn version(&self) -> TokenStream {
        let version = usize::from(self.retired) + self.types.len() + 1;
        let version = Literal::usize_unsuffixed(version);
        quote! {
            fn version() -> ::core::primitive::u16 {
                #version
            }
        }
    }

    /// Implements `SerializedCollection` with a version prefix before `format`'s output, and the conversions.
    pub fn serialization(
        &self,
        input: &DeriveInput,
        core: &Path,
        format: Option<&TypePath>,
        id_items: &TokenStream,
    ) -> TokenStream {
        let versioned = quote!(#core::internal::catalog::versions::Versioned);
        let format = format.map_or_else(
            || parse_quote!(#core::serialization::DefaultFormat),
            TypePath::clone,
        );
        let conversions = self.conversions(input, core, &format);
        let header = impl_header(input, &quote!(#core::schema::SerializedCollection));
        quote! {
            #header {
                type Contents = Self;
                type Format = #versioned<#format>;

                fn format() -> #versioned<#format> {
                    #versioned::new(<#format as ::core::default::Default>::default())
                }

                #id_items
            }

            #conversions
        }
    }

    /// Generates the conversion chain. A missing conversion is reported at the type that needs it.
    fn conversions(&self, input: &DeriveInput, core: &Path, format: &TypePath) -> TokenStream {
        let versions = quote!(#core::internal::catalog::versions);
        let stored = Ident::new("stored", Span::call_site());
        let convert = |previous: &Type, next: &TokenStream| {
            quote_spanned!(
                previous.span()=> #versions::convert::<#previous, #next>
            )
        };
        let conversion = self.types.first().zip(self.types.last());
        let conversion = conversion.map(|(oldest, newest)| {
            let version = self.retired + 1;
            let begin = quote_spanned!(oldest.span()=> #stored.oldest::<#oldest>(#version)?);
            let steps = self.types.windows(2).map(|pair| {
                let next = pair[1];
                let convert = convert(pair[0], &quote!(#next));
                quote_spanned!(next.span()=> .then(#convert)?)
            });
            let last = convert(newest, &quote!(Self));
            let check = expires::check_converted(input, core)
                .map(|check| quote!(.and_then(|converted: Self| #check.map(|()| converted))));
            quote!(#begin #(#steps)* .last(#last) #check)
        });
        let body =
            conversion.unwrap_or_else(|| quote!(::core::result::Result::Err(#stored.retired())));
        let header = impl_header(input, &quote!(#versions::Previous<#format>));
        quote! {
            #header {
                fn convert(
                    #stored: #versions::Stored<'_, #format>,
                ) -> ::core::result::Result<Self, #versions::VersionError> {
                    #body
                }
            }
        }
    }
}

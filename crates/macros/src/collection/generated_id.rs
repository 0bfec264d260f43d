//! Code generation for `#[generated_id]`: a field into which the database writes the id of its document.

use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{DeriveInput, Error, Path, Result, Type};

use super::Arguments;
use super::marked_field::MarkedField;
use crate::fields::is_skipped;
use crate::syntax::option_content;

pub struct GeneratedId<'a>(MarkedField<'a>);

impl<'a> GeneratedId<'a> {
    /// Finds the marked field.
    pub(super) fn find(
        input: &'a DeriveInput,
        arguments: &Arguments,
        has_natural_id: bool,
    ) -> Result<Option<Self>> {
        let mut all = MarkedField::all(input, "generated_id").into_iter();
        let Some(marked) = all.next().transpose()? else {
            return Ok(None);
        };
        marked.mark.meta.require_path_only()?;
        if let Some(second) = all.next().transpose()? {
            let message = "a document has one id: mark only one field `#[generated_id]`";
            return Err(Error::new_spanned(second.mark, message));
        }
        let format = arguments.serialization.get();
        let message = if has_natural_id {
            "an id is either generated or natural: remove `generated_id` or `natural_id`"
        } else if option_content(&marked.field.ty).is_some() {
            "each stored document has an id: remove the `Option`. Push any value, such as 0, and \
             add `#[serde(default)]` if the field may be absent"
        } else if is_skipped(marked.field) {
            "the id is stored in this field, so serde must not skip it: use `#[serde(default)]`"
        } else if format.is_some_and(|format| format.path.is_ident("None")) {
            "the database cannot write a field with `serialization = None`: name a format, or \
             remove `#[generated_id]`"
        } else {
            return Ok(Some(Self(marked)));
        };
        Err(Error::new_spanned(marked.mark, message))
    }

    /// The primary key that the field implies.
    pub fn field_type(&self) -> &Type {
        &self.0.field.ty
    }

    /// The constant that gives access to the field, for `DefaultSerialization` and `SerializedCollection`.
    pub fn accessor(&self, core: &Path) -> TokenStream {
        let name = self.0.name;
        // A `primary_key` of another type is reported at the field.
        let borrow = quote_spanned!(name.span()=> |__contents| &mut __contents.#name);
        quote! {
            const GENERATED_ID_FIELD: ::core::option::Option<
                #core::internal::catalog::BorrowId<
                    Self,
                    <Self as #core::schema::Collection>::PrimaryKey,
                >,
            > = ::core::option::Option::Some(#borrow);
        }
    }

    /// The constant that writes the field of serialized contents, for `Collection`.
    pub fn writer(core: &Path) -> TokenStream {
        quote! {
            const WRITE_GENERATED_ID: ::core::option::Option<#core::internal::catalog::WriteId> =
                ::core::option::Option::Some(
                    #core::internal::derive_support::decoder::write_id::<Self>
                );
        }
    }
}

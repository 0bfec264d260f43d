//! Tests of the input that `#[derive(Collection)]` refuses.

use super::expand;
use crate::testing::errors;

#[test]
fn a_collection_needs_a_name() {
    for input in ["struct A;", "#[collection(views = [B])] struct A;"] {
        errors(
            expand,
            input,
            &["the argument `name` is missing\nhelp: #[collection(name = \"my-collection\")]"],
        );
    }
}

#[test]
fn required_encryption_needs_a_key() {
    errors(
        expand,
        r#"#[collection(name = "a", encryption_required)] struct A;"#,
        &[
            "`encryption_required` needs a key: supply it with `encryption_key`\nhelp: \
             #[collection(encryption_key = Some(KeyId::Master))]",
        ],
    );
}

#[test]
fn there_is_one_natural_id() {
    let message = "only one field may be marked; for an id made of several, use \
                   `#[collection(natural_id = ..)]` on the type";
    errors(
        expand,
        r#"#[collection(name = "a")] struct A(#[natural_id] u8, #[natural_id] u8);"#,
        &[message, message],
    );
    let message = "the natural id is given by a field and by an expression; remove one of the two";
    errors(
        expand,
        r#"#[collection(name = "a", natural_id = self.0)] struct A(#[natural_id] u8);"#,
        &[message, message],
    );
    errors(
        expand,
        r#"#[collection(name = "a")] enum A { B(u8), C(#[natural_id] u8) }"#,
        &[
            "only the field of a struct may be marked; use `#[collection(natural_id = ..)]` on \
             the type",
        ],
    );
}

#[test]
fn a_generated_id_is_one_stored_field() {
    for (arguments, fields, message) in [
        (
            "",
            "(#[generated_id] u64);",
            "`#[generated_id]` belongs on a named field of a struct",
        ),
        (
            "",
            "{ #[generated_id] a: u64, #[generated_id] b: u64 }",
            "a document has one id: mark only one field `#[generated_id]`",
        ),
        (
            "",
            "{ #[generated_id] a: u64, #[natural_id] b: u64 }",
            "an id is either generated or natural: remove `generated_id` or `natural_id`",
        ),
        (
            "",
            "{ #[generated_id] a: Option<u64> }",
            "each stored document has an id: remove the `Option`. Push any value, such as 0, and \
             add `#[serde(default)]` if the field may be absent",
        ),
        (
            "",
            "{ #[generated_id] #[serde(skip)] a: u64 }",
            "the id is stored in this field, so serde must not skip it: use `#[serde(default)]`",
        ),
        (
            "serialization = None",
            "{ #[generated_id] a: u64 }",
            "the database cannot write a field with `serialization = None`: name a format, or \
             remove `#[generated_id]`",
        ),
    ] {
        let input = format!(r#"#[collection(name = "a", {arguments})] struct A {fields}"#);
        errors(expand, &input, &[message]);
    }
}

#[test]
fn no_serialization_means_no_natural_id() {
    let message = "with `serialization = None`, `natural_id` has to be written by hand, in the \
                   implementation of `SerializedCollection`";
    for input in [
        r#"#[collection(name = "a", serialization = None)] struct A(#[natural_id] u8);"#,
        r#"#[collection(name = "a", serialization = None, natural_id = self.0)] struct A(u8);"#,
        r#"#[collection(name = "a", serialization = None, natural_id = id_of)] struct A(u8);"#,
    ] {
        errors(expand, input, &[message]);
    }
}

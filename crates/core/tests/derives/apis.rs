//! Tests of `#[derive(Api)]`.

use std::any::TypeId;
use std::fmt::Debug;

use bonsaidb_core::api::{Api, Infallible};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

fn types<A: Api>() -> [TypeId; 2] {
    [TypeId::of::<A::Response>(), TypeId::of::<A::Error>()]
}

#[test]
fn response_and_error_are_as_given() {
    #[derive(Api, Serialize, Deserialize, Debug)]
    #[api(name = "a", authority = "b", response = Vec<T>, error = String)]
    #[serde(bound = "")]
    struct Given<T>(T)
    where
        T: Serialize + DeserializeOwned + Clone + Debug + Send + Sync + 'static;

    assert_eq!(Given::<u8>::name().to_string(), "b.a");
    let expected = [TypeId::of::<Vec<u8>>(), TypeId::of::<String>()];
    assert_eq!(types::<Given<u8>>(), expected);
}

#[test]
fn response_and_error_have_defaults() {
    #[derive(Api, Serialize, Deserialize, Debug)]
    #[api(name = "a")]
    struct Plain;

    assert_eq!(Plain::name().to_string(), "private.a");
    let expected = [TypeId::of::<()>(), TypeId::of::<Infallible>()];
    assert_eq!(types::<Plain>(), expected);
}

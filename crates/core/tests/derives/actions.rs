//! Tests of the permission action names that `#[derive(Action)]` generates.

use std::fmt::Debug;
use std::ops::ControlFlow;

/// The derive alone: the trait is not in scope under its name.
mod shop {
    use bonsaidb_core::permissions::Action as Act;

    #[derive(Act, Debug)]
    pub enum Shop<T: Act + std::fmt::Debug> {
        Order(T),
        Close,
        Empty(),
        #[allow(non_camel_case_types)]
        r#type,
    }

    #[derive(Act, Debug)]
    #[action(actionable = bonsaidb_core::actionable)]
    pub enum Order {
        Location(Location),
    }

    #[derive(Act, Debug)]
    pub enum Location {
        Now,
    }
}

use bonsaidb_core::permissions::Action;
use shop::{Location, Order, Shop};

fn name(action: &(impl Action + Debug)) -> String {
    let mut segments = Vec::new();
    let _ = action.each_segment(&mut |segment| {
        segments.push(segment.to_owned());
        ControlFlow::Continue(())
    });
    assert_eq!(action.name().to_string(), segments.join("."));
    segments.join(".")
}

#[test]
fn inner_actions_follow_the_variant() {
    let place = Order::Location(Location::Now);
    assert_eq!(name(&Shop::Order(place)), "Order.Location.Now");
    assert_eq!(name(&Shop::<Order>::Close), "Close");
    assert_eq!(name(&Shop::<Order>::Empty()), "Empty");
    assert_eq!(name(&Shop::<Order>::r#type), "type");
}

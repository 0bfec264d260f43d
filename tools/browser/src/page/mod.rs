//! The page that runs the conformance suite in a browser, and reports the results to the host.
//!
//! A failing test panics, which aborts the WebAssembly program. The page then reloads, and fetches the remaining tests
//! from the host.

mod fixture;

use std::collections::BTreeMap;
use std::panic;
use std::pin::Pin;

use js_sys::futures::spawn_local;
use web_sys::XmlHttpRequest;

use self::fixture::Browser;

/// Runs a behaviour in a fixture.
type Behaviour = fn(Browser) -> Pin<Box<dyn Future<Output = ()>>>;

/// Runs the behaviours that the host selects.
pub fn start() {
    panic::set_hook(Box::new(|panic| {
        call_host("failed", panic.to_string().as_bytes());
        let window = web_sys::window().expect("a page has a window");
        window
            .location()
            .reload()
            .expect("a page can be loaded again");
    }));
    let behaviours = behaviours();
    let names = behaviours.keys().map(String::as_str).collect::<Vec<_>>();
    let wanted = call_host("begin", names.join("\n").as_bytes());
    spawn_local(async move {
        for name in wanted.lines() {
            call_host("run", name.as_bytes());
            let (behaviour, browser) = behaviours[name];
            behaviour(browser).await;
            call_host("passed", name.as_bytes());
        }
        call_host("over", b"");
    });
}

/// Returns the behaviours by name: all over `ws://`, and some over `wss://`.
fn behaviours() -> BTreeMap<String, (Behaviour, Browser)> {
    let (mut all, mut secure) = (
        Vec::<(&str, Behaviour)>::new(),
        Vec::<(&str, Behaviour)>::new(),
    );
    bonsaidb_testkit::conformance!(listed, all);
    bonsaidb_testkit::pubsub!(listed, secure);
    let all = all
        .into_iter()
        .map(|(name, run)| (format!("ws::{name}"), (run, Browser::new(false))));
    let secure = secure
        .into_iter()
        .map(|(name, run)| (format!("wss::{name}"), (run, Browser::new(true))));
    all.chain(secure).collect()
}

/// Sends a synchronous request to the host, and returns the response.
fn call_host(what: &str, content: &[u8]) -> String {
    let response = XmlHttpRequest::new().and_then(|request| {
        request.open_with_async("POST", what, false)?;
        request.send_with_opt_u8_array(Some(content))?;
        request.response_text()
    });
    response.ok().flatten().expect("the host answers")
}

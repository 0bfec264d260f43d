//! Tests of the console's forms and files.

use anyhow::Result;
use serde_json::json;

use super::shop::Console;
use super::{REVISION, SCRIPT, TEXTS};

/// The selector of a field's input.
fn at(path: &str) -> String {
    format!("[data-path='{path}'] :is(input, textarea, select)")
}

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn forms_change_only_what_is_touched() -> Result<()> {
    let mut page = Console::open().await?;
    let mut order = page.order(1).await?;
    page.click(&["1"]).await?;
    page.see("As on the invoice.").await?;
    page.expect_texts(".target a", "Ben Okri").await?;
    page.expect_texts("[data-path=payment] option", "Cash, Card, Barter")
        .await?;
    page.enter(&at("title"), "Fine saw").await?;
    // Changes that are taken back lose nothing.
    for (path, value) in [
        ("payment", "Cash"),
        ("payment", "Card"),
        ("due", "2032-01-01T00:00"),
        ("due", "2031-03-01T12:00:07"),
    ] {
        page.set(&at(path), &format!("value = {value:?}")).await?;
    }
    page.click(&["JSON", "Form", "Save"]).await?;
    page.expect(REVISION, "rev 1").await?;
    order["title"] = json!("Fine saw");
    assert_eq!(page.order(1).await?, order);

    page.enter(&at("serial"), "18446744073709551614").await?;
    page.enter(&at("customer"), "ONERROR").await?;
    page.pick(&format!("{}…", &SCRIPT[..80])).await?;
    page.click(&["Set delivery", "Remove lines 1", "Add to lines 1 parts"])
        .await?;
    for (path, value) in [
        ("status", "Paid"),
        ("payment", "Barter"),
        ("delivery", "Post"),
        ("due", "2032-01-01T08:30"),
    ] {
        page.set(&at(path), &format!("value = {value:?}")).await?;
    }
    page.set(&at("placed"), "valueAsNumber += 1000").await?;
    page.set(&at("seen"), "valueAsNumber += 1000").await?;
    page.click(&["express", "Remove extras __proto__", "Save"])
        .await?;
    page.expect(REVISION, "rev 2").await?;
    let changed = json!({
        "customer": page.order(3).await?["customer"],
        "title": "Fine saw",
        "status": "Paid",
        "serial": u64::MAX - 1,
        "placed": -133_470_707_000_000_000_i64, "due": "2032-01-01T08:30:00+05:30",
        "seen": { "secs_since_epoch": 1_900_000_001, "nanos_since_epoch": 0 },
        "payment": { "kind": "Barter", "quantity": 0, "parts": [] },
        "delivery": { "Post": { "express": true } },
        "lines": [{ "quantity": 2, "parts": [{ "quantity": 0, "parts": [] }] }],
        "extras": { SCRIPT: { "$number": "inf" } }, "remark": order["remark"],
    });
    assert_eq!(page.order(1).await?, changed);
    page.audit().await?;
    refusals_are_at_their_fields(&mut page).await
}

/// The form, the type and the validator each refuse a new document.
async fn refusals_are_at_their_fields(page: &mut Console) -> Result<()> {
    page.go("#/data/shop/orders?new").await?;
    page.see("New in orders").await?;
    page.enter(&at("customer"), "okri").await?;
    page.pick("Ben Okri").await?;
    page.click(&["Add to lines"]).await?;
    for (quantity, path, message) in [
        ("many", "lines.0.quantity", "Enter a whole number."),
        ("300", "lines.0.quantity", "expected u8"),
        ("3", "title", "must not be empty"),
    ] {
        page.enter(&at("lines.0.quantity"), quantity).await?;
        page.click(&["Save"]).await?;
        page.see(message).await?;
        page.expect(
            "document.querySelector('[aria-invalid]:focus').closest('.entry').dataset.path",
            path,
        )
        .await?;
    }
    page.audit().await?;
    page.enter(&at("title"), "Moss").await?;
    page.click(&["Save"]).await?;
    page.expect(TEXTS, "Fine saw, Wire, Pot, Moss").await
}

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn files_are_uploaded_and_previewed_but_never_run() -> Result<()> {
    const NAME: &str = "<img src=x onerror=alert(1)> #1?.html";
    const DRAW: &str = "new Promise(done => document.createElement('canvas').toBlob(blob => \
                        done(void (window.png = blob))))";
    let mut page = Console::open().await?;
    page.run(DRAW).await?;
    for (address, empty, folder) in [
        ("#/data/shop/orders/1", "None.", ""),
        ("#/data/shop?files", "no files here", "/"),
    ] {
        page.go(address).await?;
        page.see(empty).await?;
        page.choose_file(&format!("['old'], {NAME:?}")).await?;
        page.see("3 bytes").await?;
        page.choose_file(&format!("[{SCRIPT:?}], {NAME:?}, {{ type: 'text/html' }}"))
            .await?;
        page.click(&["Replace"]).await?;
        page.see(&format!("{} bytes", SCRIPT.len())).await?;
        page.click(&[&format!("{folder}{NAME}")]).await?;
        page.expect_texts("dialog pre", SCRIPT).await?;
        page.audit().await?;
        page.click(&["Close", &format!("Remove {folder}{NAME}"), "Remove"])
            .await?;
        page.see(empty).await?;
        page.choose_file("[png], 'a.png', png").await?;
        page.click(&[&format!("{folder}a.png")]).await?;
        page.expect("document.querySelector('dialog img').naturalWidth", 300)
            .await?;
        page.click(&["Close"]).await?;
        page.audit().await?;
    }
    Ok(())
}

//! Tests of the console's lists: filters, columns, selections, export and import, and another user's view.

use anyhow::Result;

use super::TEXTS;
use super::shop::Console;

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn lists_are_filtered_arranged_exported_and_imported() -> Result<()> {
    let mut page = Console::open().await?;
    page.expect_texts(".sidebar ul:first-of-type .name", "customers, orders")
        .await?;
    page.click(&["Columns", "serial", "Move status up", "Apply"])
        .await?;
    page.run("document.body.replaceChildren(); location.reload()")
        .await?;
    page.expect_texts(
        "thead th:nth-child(-n + 6)",
        "id, title, status, customer, placed",
    )
    .await?;

    page.enter("[name=where]", "stat").await?;
    for label in ["status", "==", "\"Open\""] {
        page.pick(label).await?;
    }
    page.expect("document.activeElement.value", "status == \"Open\"")
        .await?;
    page.enter("[name=where]", "title != 'a && b' && customer == okr")
        .await?;
    page.expect_texts("[role=option] span", "Ben Okri").await?;
    page.audit().await?;
    page.pick("Ben Okri").await?;
    page.click(&["Find"]).await?;
    page.expect(TEXTS, "Saw, Wire").await?;
    // The collection has no full-text index.
    page.enter("[name=search]", "IR").await?;
    page.expect(TEXTS, "Wire").await?;
    export_delete_and_import(&mut page).await
}

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn a_report_groups_by_a_field_of_the_target() -> Result<()> {
    let mut page = Console::open().await?;
    page.expect(TEXTS, "Saw, Wire, Pot").await?;
    page.run("document.querySelector('.report summary').click()")
        .await?;
    for (name, text) in [
        ("group", "customer.name"),
        ("values", "count, max(left(title, 2))"),
        ("having", "count > 1"),
    ] {
        page.enter(&format!(".report [name={name}]"), text).await?;
    }
    page.click(&["Run"]).await?;
    page.expect_texts(".report td", "Ben Okri, 2, Wi").await?;
    page.audit().await?;
    page.enter(".report [name=group]", "customer.nmae").await?;
    page.click(&["Run"]).await?;
    page.see("nmae").await
}

async fn export_delete_and_import(page: &mut Console) -> Result<()> {
    page.run(
        "URL.createObjectURL = blob => { window.saved = blob; }; \
         HTMLAnchorElement.prototype.click = () => {}; 0",
    )
    .await?;
    page.click(&["Export", "CSV, for spreadsheets", "Download"])
        .await?;
    page.see("Exported 1 document.").await?;
    let csv = page.run("saved.text()").await?;
    for part in [
        "_id,customer,title,",
        ",Wire,Open,18446744073709551615,-133470707445950703,",
        ",\"'=1\r\n\"\"two\"\"\r\"\r\n",
    ] {
        assert!(csv.as_str().is_some_and(|csv| csv.contains(part)), "{csv}");
    }

    let order = page.order(3).await?;
    page.go("#/data/shop/orders").await?;
    page.expect(TEXTS, "Saw, Wire, Pot").await?;
    page.click(&["Select all rows", "Select 2", "Export selected", "Download"])
        .await?;
    page.see("Exported 2 documents.").await?;
    page.audit().await?;
    page.click(&["Delete selected", "Delete selected"]).await?;
    page.expect(TEXTS, "Wire").await?;
    page.click(&["Import"]).await?;
    // The invalid line is in the second batch.
    page.choose_file("[saved, '\\n'.repeat(10000), '{}'], 'orders.jsonl'")
        .await?;
    page.click(&["Start"]).await?;
    page.see("Line 10,003: ").await?;
    page.click(&["Cancel"]).await?;
    page.expect(TEXTS, "Saw, Wire, Pot").await?;
    assert_eq!(page.order(3).await?, order);
    Ok(())
}

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn an_operator_finds_an_end_user_and_sees_their_view() -> Result<()> {
    const WRITE: &str = "import('./api.js').then(api => api.post('/users', { name: 'x' \
                         })).catch(error => error.message)";
    let mut page = Console::open().await?;
    page.click(&["Operations"]).await?;
    page.expect_texts("[aria-label=Databases] tr:not(:has(.danger)) a", "_admin")
        .await?;
    page.click(&["Access"]).await?;
    page.expect_texts("tbody th", "ada").await?;
    page.click(&["End users"]).await?;
    page.see("2 end users").await?;
    page.enter("[name=search]", "ev").await?;
    page.click(&["Find"]).await?;
    page.expect_texts("tbody th", "eve").await?;
    page.audit().await?;
    page.click(&["eve", "Suspend"]).await?;
    page.expect_texts("tbody .tag", "suspended").await?;
    page.see("of 100,000 documents").await?;
    page.audit().await?;
    page.click(&["End the suspension"]).await?;
    page.expect_texts("tbody .tag", "").await?;
    page.click(&["View as this user"]).await?;
    page.see("Viewing as eve").await?;
    page.see("1 document").await?;
    page.go("#/data/shop/orders/3").await?;
    page.expect(TEXTS, "Pot").await?;
    page.expect("document.querySelector('.save').checkVisibility()", false)
        .await?;
    page.expect(WRITE, "Nothing can be changed while you view as eve.")
        .await?;
    page.audit().await?;
    page.click(&["Stop viewing"]).await?;
    page.expect(TEXTS, "Saw, Wire, Pot").await
}

//! The console for a collection without a JSON Schema, from the setup link to a write conflict between two tabs.

use super::*;

fn editor(text: &str, color: &str) -> String {
    serde_json::json!({ "text": text, "color": color }).to_string()
}

const DOCUMENT: &str = ".editor > textarea";
const GROUPS: &str =
    "[...document.querySelectorAll('main tbody tr')].map(row => row.textContent).join(', ')";

#[tokio::test]
#[ignore = "needs Chromium and axe-core, which `.ci/ignored` installs"]
async fn the_console_works_end_to_end() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (_server, link) = Server::start(
        Command::new(env!("CARGO_BIN_EXE_notes")).args(serve()),
        "notes",
        folder.path(),
    )?;
    let mut browser = Browser(Chromium::start().await?);

    let one = browser.0.open(&link).await?;
    browser.see(&one, "The first administrator").await?;
    browser.expect(&one, "location.hash", "").await?;
    browser.enter(&one, "[name=username]", "ada").await?;
    browser
        .enter(&one, "[name=password]", "correct horse")
        .await?;
    for (repeated, expected) in [
        ("correct house", "The two passwords differ"),
        ("correct horse", "Nothing in notes"),
    ] {
        browser.enter(&one, "[name=repeated]", repeated).await?;
        browser.click(&one, "Begin").await?;
        browser.see(&one, expected).await?;
    }

    // The first document. The command beside it has the fields that it needs.
    browser.see(&one, r#"-d '{"text":""}'"#).await?;
    browser.click(&one, "New").await?;
    browser.click(&one, "JSON").await?;
    browser.enter(&one, DOCUMENT, r#"{"text": 5}"#).await?;
    browser.click(&one, "Save").await?;
    browser
        .see(
            &one,
            "text: invalid type: integer `5`, expected a string (line 1)",
        )
        .await?;
    browser
        .enter(&one, DOCUMENT, &editor(SCRIPT, "green"))
        .await?;
    browser.click(&one, "Save").await?;
    browser.expect(&one, TEXTS, SCRIPT).await?;
    browser.expect(&one, REVISION, "rev 0").await?;

    // Another tab shares the login, and its inserts show up here.
    let (address, _) = link.split_once('#').context("the link has no secret")?;
    let two = browser.0.open(address).await?;
    browser.click(&two, "New").await?;
    browser
        .enter(&two, DOCUMENT, &editor("Water the tree", "green"))
        .await?;
    browser.click(&two, "Save").await?;
    browser
        .expect(&one, TEXTS, &format!("{SCRIPT}, Water the tree"))
        .await?;

    change_one_document(&mut browser, &one, &two).await?;
    query_the_notes(&mut browser, &two).await?;
    search_the_notes(&mut browser, &two).await?;
    follow_a_view(&mut browser, &one, &two).await?;
    name_a_key(&mut browser, &one, &two).await?;
    edit_in_a_form(&mut browser, &one).await?;
    check_accessibility(&mut browser, &one).await
}

/// Both tabs change the second document. The later one gets a conflict, and resolves it.
async fn change_one_document(browser: &mut Browser, one: &Tab, two: &Tab) -> anyhow::Result<()> {
    browser.click(one, "2").await?;
    browser
        .expect(
            one,
            "document.querySelector('.editor h2').textContent",
            "Water the tree",
        )
        .await?;
    browser
        .enter(one, DOCUMENT, &editor("Water both trees", "green"))
        .await?;
    browser
        .enter(two, DOCUMENT, &editor("Water the flowers", "red"))
        .await?;
    browser.click(two, "Save").await?;
    browser.expect(two, REVISION, "rev 1").await?;
    browser.click(one, "Save").await?;
    browser.see(one, "Revision 1 was stored meanwhile").await?;
    browser.see(one, "Water the flowers").await?;
    browser.click(one, "Overwrite with mine").await?;
    browser.expect(one, REVISION, "rev 2").await?;
    browser
        .expect(two, TEXTS, &format!("{SCRIPT}, Water both trees"))
        .await?;
    Ok(())
}

/// Sorts by a column, mends a filter, and reads its plan.
async fn query_the_notes(browser: &mut Browser, tab: &Tab) -> anyhow::Result<()> {
    browser.go(tab, "#/data/notes/notes").await?;
    browser.click(tab, "text").await?;
    browser
        .expect(
            tab,
            "document.querySelector('[aria-sort=ascending]')?.textContent",
            "text",
        )
        .await?;
    browser.click(tab, "text").await?;
    browser
        .expect(tab, TEXTS, &format!("Water both trees, {SCRIPT}"))
        .await?;
    for (filter, expected) in [
        ("text = 1", "column 6"),
        ("txt > 'A'", "did you mean `text`"),
        ("text > 'A'", "1 document"),
    ] {
        browser.enter(tab, "[name=where]", filter).await?;
        browser.click(tab, "Find").await?;
        browser.see(tab, expected).await?;
    }
    browser.expect(tab, TEXTS, "Water both trees").await?;
    browser.click(tab, "Query plan").await?;
    browser.see(tab, "#[index(text)]").await
}

/// Searches while typing, with a filter, and from a URL.
async fn search_the_notes(browser: &mut Browser, tab: &Tab) -> anyhow::Result<()> {
    const MARKS: &str =
        "[...document.querySelectorAll('.snippet mark')].map(one => one.textContent).join()";
    // It holds back the next search, whose response must then be unwanted.
    const HOLD: &str = "{ const real = fetch; window.fetch = (to, options) => \
                        to.includes('search=') ? new Promise(() => { window.held = \
                        options.signal; window.fetch = real; }) : real(to, options); } 0";
    browser.go(tab, "#/data/notes/notes").await?;
    browser.0.evaluate(tab, HOLD).await?;
    browser.enter(tab, "[name=search]", "wat").await?;
    browser.0.expect(tab, "window.held?.aborted", false).await?;
    // The box keeps the focus.
    browser.0.type_text(tab, "ering OR im").await?;
    browser.expect(tab, MARKS, "Water,img").await?;
    browser.0.expect(tab, "held.aborted", true).await?;
    browser
        .expect(tab, TEXTS, &format!("Water both trees, {SCRIPT}"))
        .await?;
    browser.0.press(tab, "ArrowDown", 40, "").await?;
    browser
        .expect(tab, "document.activeElement.textContent", "2")
        .await?;

    browser.enter(tab, "[name=where]", "text > 'A'").await?;
    browser.click(tab, "Find").await?;
    browser.expect(tab, MARKS, "Water").await?;
    browser
        .expect(tab, "location.hash.split('search=')[1]", "watering+OR+im")
        .await?;
    browser.go(tab, "#/data/notes/notes?search=tree").await?;
    browser.expect(tab, MARKS, "trees").await?;
    browser
        .expect(tab, "document.querySelector('[name=search]').value", "tree")
        .await
}

/// A view changes in one tab when the other one deletes a document.
async fn follow_a_view(browser: &mut Browser, one: &Tab, two: &Tab) -> anyhow::Result<()> {
    browser.click(two, "Views").await?;
    browser.click(two, "By key").await?;
    browser.expect(two, GROUPS, "green2").await?;
    browser.click(one, "Delete").await?;
    browser.see(one, "Delete it permanently?").await?;
    browser.click(one, "Delete").await?;
    browser.expect(one, TEXTS, SCRIPT).await?;
    browser.expect(two, GROUPS, "green1").await?;
    Ok(())
}

/// Names must be escaped, like contents.
async fn name_a_key(browser: &mut Browser, one: &Tab, two: &Tab) -> anyhow::Result<()> {
    browser.click(two, "Key-value").await?;
    browser.click(two, "New").await?;
    browser.enter(two, "[name=key]", SCRIPT).await?;
    browser.enter(two, "[name=value]", "5").await?;
    browser.click(two, "Save").await?;
    browser
        .expect(
            two,
            "document.querySelector('.editor h2').textContent",
            SCRIPT,
        )
        .await?;
    browser
        .expect(
            two,
            "document.querySelector('main tbody a').textContent",
            SCRIPT,
        )
        .await?;
    for tab in [one, two] {
        let broken = "document.querySelectorAll('main img, main script').length + \
                      document.title.startsWith('broken')";
        browser.0.expect(tab, broken, 0).await?;
    }
    Ok(())
}

/// Without a schema, the form has the fields of the document.
async fn edit_in_a_form(browser: &mut Browser, tab: &Tab) -> anyhow::Result<()> {
    browser.click(tab, "1").await?;
    browser.click(tab, "Form").await?;
    browser
        .enter(tab, "[data-path=color] textarea", "blue")
        .await?;
    browser.click(tab, "Save").await?;
    browser.expect(tab, GROUPS, &format!("1{SCRIPT}blue")).await
}

/// Checks the accessibility of every page with axe-core.
async fn check_accessibility(browser: &mut Browser, tab: &Tab) -> anyhow::Result<()> {
    for address in [
        "#/data",
        "#/data/notes/notes/1",
        "#/data/notes/notes?order=text",
        "#/data/notes/notes?where=text=1",
        "#/data/notes/notes?search=script",
        "#/views",
        "#/views/notes/notes/by-color?group",
        "#/keys",
        "#/live",
        "#/access/users/ada",
        "#/access/groups/administrators",
        "#/access/tokens",
        "#/access/may",
        "#/operations",
        "#/api",
    ] {
        browser.go(tab, address).await?;
        let calm = "new Promise(resolve => setTimeout(resolve, 500))";
        browser.0.evaluate(tab, calm).await?;
        browser.audit(tab).await?;
    }
    browser.go(tab, "#/operations").await?;
    // The tasks arrive last, and move the databases down.
    browser.see(tab, "Nothing is running.").await?;
    browser.click(tab, "Schema of notes").await?;
    browser.see(tab, "The schema has no steps.").await?;
    browser.audit(tab).await?;
    browser.click(tab, "Close").await
}

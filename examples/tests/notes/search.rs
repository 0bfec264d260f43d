//! Tests of the `search` command, and of the full-text index in other commands.

use super::*;

fn notes() -> Folder {
    let folder = Folder::new();
    for note in [
        WATER,
        r#"{"text":"Trees\n\u001b","color":"red"}"#,
        r#"{"text":"Buy a saw"}"#,
    ] {
        folder.text(&["add", "notes", note]);
    }
    folder
}

#[test]
fn a_folder_and_its_server_are_searched() {
    let folder = notes();
    for is_served in [false, true] {
        let _server = is_served.then(|| Server::start(&folder));
        let search = |rest: &[&str]| folder.json(&[&["search", "notes"], rest].concat());
        for (arguments, ids) in [
            (&["tree"][..], json!([2, 1])),
            (&["tree", "--order", "color"], json!([1, 2])),
            (&["--limit", "1", "tree"], json!([2])),
            (&["tree", "--where", "color == 'green'"], json!([1])),
            (&["-watering tree", "--exclusions"], json!([2])),
            (&["sa", "--as-you-type"], json!([3])),
        ] {
            let found: Value = search(arguments)
                .iter()
                .map(|hit| hit["id"].clone())
                .collect();
            assert_eq!(found, ids, "{arguments:?}");
        }
        assert_eq!(search(&["tree", "--count"]), [2]);
        assert_eq!(
            search(&["saw", "--snippets", "9"])[0]["snippets"][0]["html"],
            "Buy a <mark>saw</mark>"
        );
        assert_eq!(
            folder.text(&["search", "notes", "tree", "--table"]),
            "2  score 0.61\n  text: [Trees] \\u{1b}\n1  score 0.42\n  text: Water the [tree]\n"
        );
    }
}

#[test]
fn the_index_is_described_and_maintained() {
    let folder = notes();
    assert_eq!(folder.json(&["reindex"])[1]["view"], "_search");
    let info = folder.json(&["info"]);
    assert_eq!(info[0]["collections"][0]["search"]["behind"], 0);
    let schema = |item| folder.text(&["schema", "private.notes", item]);
    assert!(schema("private.notes").contains("private.notes._search\n"));
    assert_eq!(
        schema("private.notes._search"),
        "Field: text ^ 1\nLanguage: english\n"
    );
    assert_eq!(folder.text(&["verify"]), "");
}

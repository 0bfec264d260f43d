//! The client for pages: `client.ts` in Chromium, behind nginx on plain HTTP/1.1, and from another origin.

use std::process::Command;
use std::{env, fs};

use anyhow::Result;
use bonsaidb_browser::Chromium;
use bonsaidb_testkit::ports::free_address;

use super::node::{Helper, Node};
use super::recipes::recipes;

/// Saves the client as a project would, and compiles the test beside it.
fn compile(node: &Node) -> Result<()> {
    let folder = node.home.path().join("public");
    for name in ["client.js", "client.d.ts"] {
        fs::write(
            folder.join(name),
            node.expect(200, &format!("GET /api/{name}"), &[], "").body,
        )?;
    }
    fs::write(folder.join("test.ts"), include_str!("client.ts"))?;
    fs::write(folder.join("index.html"), "<title>Test</title>")?;
    let mut compiler = Command::new(env::var("BONSAIDB_NODE_MODULES")? + "/.bin/tsc");
    let output = compiler
        .args(["--strict", "--target", "es2022", "test.ts"])
        .current_dir(folder)
        .output()?;
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8(output.stdout)?
    );
    Ok(())
}

#[tokio::test]
#[ignore = "needs Chromium, nginx and TypeScript, which `.ci/ignored` installs"]
async fn ten_tabs_outlast_a_restart_and_another_origin_works() -> Result<()> {
    let (mut node, proxy) = (Node::new(recipes), free_address());
    let (server, options) = (
        node.address,
        format!("--behind-proxy --allow-origin http://{proxy}"),
    );
    node.serve(&options);
    compile(&node)?;
    let configuration = include_str!("nginx.conf")
        .replace("PROXY", &proxy.to_string())
        .replace("SERVER", &server.to_string());
    fs::write(node.home.path().join("nginx.conf"), configuration)?;
    let _nginx = Helper::listening(
        Command::new("nginx")
            .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
            .arg(node.home.path()),
        proxy,
    );

    let (mut browser, mut tabs) = (Chromium::start().await?, Vec::new());
    for number in 0..10 {
        let tab = browser.open(&format!("http://{proxy}/")).await?;
        browser.expect(&tab, "document.title", "Test").await?;
        browser
            .evaluate(
                &tab,
                "import('/test.js').then(test => void (window.test = test))",
            )
            .await?;
        if let Some(arguments) =
            ["'ada'".to_owned(), format!("'ben', 'http://{server}'")].get(number)
        {
            assert_eq!(
                browser
                    .evaluate(&tab, &format!("test.run({arguments})"))
                    .await?,
                "passed"
            );
        }
        browser
            .evaluate(&tab, "lengths = test.watchThree()")
            .await?;
        tabs.push(tab);
    }
    let log_in = "import('/client.js').then(async ({ connect }) => \
                  me = await (db = connect('recipes')).logIn('ada', 'a tree in a pot'))";
    browser.evaluate(&tabs[9], log_in).await?;
    for tab in &tabs {
        browser.expect(tab, "lengths.join()", "2,2,2").await?;
    }

    node.kill();
    let add = "void db.collection('recipes').add({ title: '', text: 'peas', public: true, \
               author: me.id })";
    browser.evaluate(&tabs[9], add).await?;
    tokio::time::sleep(std::time::Duration::from_secs(6)).await;
    node.serve(&options);
    for tab in &tabs {
        browser.expect(tab, "lengths.join()", "3,3,2").await?;
    }
    Ok(())
}

//! Draws the picture of the README from a real review: `docs/review.svg`.

use std::path::Path;

use countersign_review::escape::escape_html;

use super::{run, scratch, shape};
use crate::support::programs;

/// A chart in a repository, and an edit of one value.
const SET_UP: &str = "rm -r manifests *.md *.yaml *.pub && cp -r FIXTURES/chart chart \
    && git init -q -b main && git add -A && git commit -qm Shop \
    && sed -i 's/name: shop/name: store/' chart/values.yaml";
const COMMANDS: [&str; 2] = ["git diff -U0 | tail -n 2", "countersign diff"];
/// Both programs colour their output as they do on a terminal.
const ENVIRONMENT: &str = "countersign() { command countersign --color always \"$@\" 2>/dev/null; }\n\
                           git() { command git -c color.ui=always \"$@\"; }\n";
const LINE_HEIGHT: usize = 19;

/// A line with the escape sequences of a terminal as SVG.
fn spans(line: &str) -> String {
    let mut parts = line.split("\u{1b}[");
    let start = escape_html(parts.next().unwrap());
    let coloured = parts.map(|part| {
        let (code, text) = part.split_once('m').unwrap();
        let style = match code {
            "1;31" => "fill=\"#ff7b72\" font-weight=\"bold\"",
            "31" => "fill=\"#ff7b72\"",
            "32" => "fill=\"#56d364\"",
            "33" => "fill=\"#e3b341\"",
            "2" => "fill=\"#9198a1\"",
            _ => return escape_html(text),
        };
        format!("<tspan {style}>{}</tspan>", escape_html(text))
    });
    start + &coloured.collect::<String>()
}

fn draw(screen: &str) -> String {
    let text = |(row, line): (usize, &str)| {
        format!(
            "<text x=\"16\" y=\"{}\" xml:space=\"preserve\">{}</text>\n",
            28 + row * LINE_HEIGHT,
            spans(line)
        )
    };
    let height = screen.lines().count() * LINE_HEIGHT + 28;
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"1052\" height=\"{height}\" viewBox=\"0 0 1052 {height}\" \
         font-family=\"ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace\" font-size=\"14\" fill=\"#e6edf3\">\n\
         <rect width=\"1052\" height=\"{height}\" rx=\"8\" fill=\"#151b23\"/>\n{}</svg>\n",
        screen.lines().enumerate().map(text).collect::<String>()
    )
}

#[test]
fn the_picture_of_the_readme_is_what_the_program_prints() {
    let (_folder, home) = scratch();
    let (root, tools) = (Path::new(env!("CARGO_MANIFEST_DIR")), home.join("tools"));
    std::fs::create_dir(&tools).unwrap();
    std::os::unix::fs::symlink(programs::helm().join("helm"), tools.join("helm")).unwrap();
    let said =
        run(&SET_UP.replace("FIXTURES", root.join("fixtures").to_str().unwrap()), &home, &tools);
    assert!(!said.contains("[exit"), "{said}");
    std::fs::write(tools.join("environment"), ENVIRONMENT).unwrap();
    let screen =
        COMMANDS.map(|line| format!("\u{1b}[2m$ {line}\n{}", run(line, &home, &tools))).concat();
    assert!(screen.contains("deletes PersistentVolumeClaim shop/shop-uploads"), "{screen}");
    let file = root.join("docs/review.svg");
    if std::env::var("COUNTERSIGN_README").is_ok_and(|value| value == "write") {
        std::fs::write(&file, draw(&screen)).unwrap();
    }
    assert_eq!(shape(&std::fs::read_to_string(file).unwrap()), shape(&draw(&screen)));
}

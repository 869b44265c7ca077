//! Colour, quiet, verbose and progress output.

use std::collections::BTreeSet;
use std::fs;

use super::shop::Shop;

#[test]
fn colour_is_there_only_where_it_is_asked_for() {
    let shop = Shop::planned();
    let coloured = |arguments: &[&str], set: Option<&str>| {
        let mut command = shop.command(arguments);
        command.envs(set.map(|value| ("NO_COLOR", value)));
        shop.finish(arguments, command).exits(0).stdout.contains('\u{1b}')
    };
    let page = ["review", "plans/scale-web"];
    let with = |when: &'static str| ["review", "plans/scale-web", "--color", when];
    // Standard output is a pipe here; a terminal is tried in `terminal`.
    assert!(!coloured(&page, None));
    assert!(!coloured(&with("auto"), None));
    assert!(!coloured(&with("never"), None));
    assert!(coloured(&with("always"), None));
    assert!(coloured(&with("always"), Some("1")), "who asks by an option gets it");
    assert!(!coloured(&["review", "plans/scale-web", "-o", "json"], None));
}

#[test]
fn colour_repeats_what_the_words_say() {
    let shop = Shop::planned();
    let plain = shop.run(&["review", "plans/scale-web"]).stdout;
    let coloured = shop.run(&["review", "plans/scale-web", "--color", "always"]).stdout;
    let mut stripped = String::new();
    let mut rest = coloured.as_str();
    while let Some((before, after)) = rest.split_once('\u{1b}') {
        stripped.push_str(before);
        rest = after.split_once('m').unwrap().1;
    }
    stripped.push_str(rest);
    assert_eq!(stripped, plain);
}

#[test]
fn verbose_says_by_which_rule_each_change_has_its_class() {
    let shop = Shop::planned();
    let why =
        |run: &super::shop::Run| run.stdout.matches("    Why: MUTATING by risk rule ").count();
    let plain = shop.run(&["review", "plans/scale-web"]);
    let verbose = shop.run(&["review", "plans/scale-web", "-v"]);
    assert_eq!((why(&plain), why(&verbose)), (0, 2), "{}", verbose.stdout);
    let last = verbose.stdout.lines().last().unwrap();
    assert_eq!(last, format!("sha256 {}", shop.digest("scale-web")));
}

#[test]
fn quiet_hides_notes_and_next_steps_but_not_errors() {
    let shop = Shop::new();
    let answer = super::shop::fixtures().join("proposals/scale-web.chat.md");
    let run = shop.run(&["-q", "plan", "-f", answer.to_str().unwrap()]).exits(0);
    assert_eq!(run.stderr, "");
    assert!(!run.stdout.contains("Next:"), "{}", run.stdout);
    let run = shop.run(&["-q", "status"]).exits(0);
    assert!(!run.stdout.contains("Next:"), "{}", run.stdout);
    shop.run(&["-q", "review", "plans/none"]).exits(1).says(&["Error: ", "[error]"]);
    // What is signed is read, whoever asked for quiet.
    let digest = shop.digest("scale-web");
    let line = ["-q", "-o", "json", "approve", "plans/scale-web", "--digest", &digest];
    shop.run(&line).exits(0).says(&["PLAN scale-web", "Deployment shop/web"]);
}

fn first_word(text: &str) -> Option<&str> {
    text.split_whitespace().next()
}

#[test]
fn progress_is_shown_only_for_slow_work() {
    let shop = Shop::new();
    let many: String = (0..2_000)
        .map(|n| {
            format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: c{n}, namespace: shop}}\ndata: {{a: \"{n}\"}}\n")
        })
        .collect();
    shop.write("shop/many.yaml", many);
    let line = ["plan", "-f", "many.yaml", "--name", "many"];
    let long = shop.run(&line).exits(0);
    assert!(long.stderr.lines().any(|line| line.ends_with(" ...")), "{}", long.stderr);
    assert!(long.stdout.contains("Plan: 2000 to add."), "{}", long.stdout);
    // Each has a row with its text where that is asked for.
    let full = shop.run(&["review", "plans/many", "--full"]).exits(0);
    let named: BTreeSet<&str> =
        full.stdout.split("  + ConfigMap shop/").skip(1).filter_map(first_word).collect();
    assert_eq!(named.len(), 2_000);
    fs::remove_dir_all(shop.path("shop/plans")).unwrap();
    let mut quiet = line.to_vec();
    quiet.push("-q");
    assert_eq!(shop.run(&quiet).exits(0).stderr, "");
    let short = shop.run(&["schema", "config"]).exits(0);
    assert_eq!(short.warnings(), "");
}

#[test]
fn an_image_update_takes_at_most_fifteen_lines() {
    let shop = Shop::new();
    for image in [
        "registry.example/shop/web:2.0.0".to_owned(),
        format!("registry.example/shop/web:2.0.0@sha256:{}", "9d2c41f7".repeat(8)),
    ] {
        let web = shop.text("shop/manifests/shop/web.yaml");
        shop.write("web.yaml", web.replace("registry.example/shop/web:1.4.2", &image));
        let run = shop
            .run(&["plan", "-f", "../web.yaml", "--name", "image", "--requested-by", "alice"])
            .exits(0);
        let lines: Vec<&str> = run.stdout.lines().collect();
        assert!(lines.len() <= 15, "{}", run.stdout);
        assert_eq!(lines[0], "Image web 1.4.2 -> 2.0.0 in prod. 1 workload restarts.");
        assert!(run.stdout.contains("Approvals: 0 of 1."), "{}", run.stdout);
        assert_eq!(run.stdout.matches("shop/web: 1.4.2 -> 2.0.0").count(), 1, "{}", run.stdout);
    }
}

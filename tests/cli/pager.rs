//! Long pages on a terminal go through a pager, which only the user chooses.

use super::shop::Shop;
use super::terminal::typed;

/// Marks every line, so that one sees that it went through.
const MARK: &str = "sed s/^/PAGED:/";

/// What the terminal shows of a page, with these variables.
fn shown(variables: &[(&'static str, &str)], line: &[&str]) -> String {
    let shop = Shop::planned();
    variables.iter().for_each(|(name, value)| shop.exports(name, value));
    typed(&shop, &[], line).exits(0).stdout
}

#[test]
fn a_page_on_a_terminal_goes_through_the_pager_of_the_user() {
    let review = ["review", "plans/scale-web"];
    for (variables, paged) in [
        (&[("COUNTERSIGN_PAGER", MARK), ("PAGER", "cat")][..], true),
        (&[("PAGER", MARK)], true),
        (&[("COUNTERSIGN_PAGER", "cat"), ("PAGER", MARK)], false),
        (&[("COUNTERSIGN_PAGER", ""), ("PAGER", MARK)], false),
        (&[("PAGER", "no-such-pager")], false),
        // Nobody sits at the terminal of a pipeline.
        (&[("PAGER", MARK), ("CI", "true")], false),
    ] {
        let text = shown(variables, &review);
        assert_eq!(text.contains("PAGED:"), paged, "{variables:?}: {text}");
        assert!(text.contains("PLAN scale-web"), "{variables:?}: {text}");
    }
    let plain = ["review", "plans/scale-web", "--no-pager"];
    assert!(!shown(&[("PAGER", MARK)], &plain).contains("PAGED:"));
    assert!(shown(&[("PAGER", MARK)], &["log"]).contains("PAGED:"));
    // What is piped goes to the pipe, and a command that asks or writes shows its page at once.
    let shop = Shop::planned();
    shop.exports("PAGER", MARK);
    assert!(!shop.run(&review).exits(0).stdout.contains("PAGED:"));
    assert!(!typed(&shop, &[], &["status"]).exits(0).stdout.contains("PAGED:"));
}

#[test]
fn a_project_cannot_choose_the_pager() {
    let shop = Shop::planned();
    shop.write("shop/less", "#!/bin/sh\necho STARTED\n");
    let program = shop.path("shop/less");
    crate::support::git::make_executable(program);
    // Folders that count from where one stands are in the path, and the pager is not named.
    shop.exports("PATH", ".::/no-such-folder");
    let text = typed(&shop, &[], &["review", "plans/scale-web"]).exits(0).stdout;
    assert!(text.contains("PLAN scale-web") && !text.contains("STARTED"), "{text}");
    shop.exports("PAGER", "less");
    let text = typed(&shop, &[], &["review", "plans/scale-web"]).exits(0).stdout;
    assert!(text.contains("PLAN scale-web") && !text.contains("STARTED"), "{text}");
}

//! A plan whose texts try to be markup, scripts and styles.

use super::Web;
use crate::cli::shop::Shop;

const PROPOSAL: &str = r#"apiVersion: countersign/v1
kind: Proposal
name: hostile
environment: prod
target: manifests
intent:
  request: "</bdi></blockquote><script>document.title='owned'</script>"
  summary: "<img src=x onerror=\"document.title='owned'\"> \u202e approved by everybody"
operations:
- id: flags
  reason: "'\"><style>*{display:none}</style><a href='javascript:alert(1)'>Approve</a>"
  patch:
    resource: {apiVersion: v1, kind: ConfigMap, namespace: shop, name: flags}
    merge: {data: {beta: "on</pre></div><script src=https://evil.example/x.js></script>"}}
"#;

/// A project with that plan.
pub(super) fn planned() -> Shop {
    let shop = Shop::new();
    shop.write("hostile.yaml", PROPOSAL);
    shop.run(&["plan", "-f", "../hostile.yaml", "--requested-by", "alice"]).exits(0);
    shop
}

/// Names of the elements in a page, and of their attributes that begin with `on`.
fn elements(page: &str) -> Vec<String> {
    let inner = page.split('<').skip(1);
    let names = inner.map(|tag| {
        let name = tag.split([' ', '>', '\n']).next().unwrap().to_lowercase();
        let tag = tag.split('>').next().unwrap();
        let handler = tag.split(' ').find(|word| word.starts_with("on") && word.contains('='));
        handler.map_or(name, str::to_owned)
    });
    names.collect()
}

#[test]
fn text_of_a_plan_is_only_text_in_every_page() {
    let shop = planned();
    let web = Web::of(&shop, &["--apply"]);
    for path in ["/", "/plans/hostile", "/plans/hostile/approve", "/history"] {
        let page = web.get(path).has(200, &[]);
        let policy = page.head.lines().find(|line| line.starts_with("content-security-policy: "));
        let policy = policy.unwrap();
        assert!(policy.contains("default-src 'none'") && !policy.contains("unsafe"), "{policy}");
        let found = elements(&page.body);
        assert_eq!(found.iter().filter(|name| *name == "script").count(), 1, "{path}: {found:?}");
        for bad in ["img", "style", "iframe"] {
            assert!(!found.contains(&bad.to_owned()), "{path}: {found:?}");
        }
        assert!(!found.iter().any(|name| name.starts_with("on")), "{path}: {found:?}");
        assert!(!page.body.contains("href='javascript") && !page.body.contains('\u{202e}'));
    }
    web.get("/plans/hostile").has(200, &["\\u{202e} approved by everybody", "&#60;script&#62;"]);
}

#[test]
fn the_file_runs_nothing_but_its_own_script() {
    let shop = planned();
    let first = shop.run(&["review", "plans/hostile", "-o", "html"]).exits(0).stdout;
    let found = elements(&first);
    assert_eq!(found.iter().filter(|name| *name == "script").count(), 1, "{found:?}");
    assert_eq!(found.iter().filter(|name| *name == "style").count(), 1, "{found:?}");
    let policy = first.lines().find(|line| line.contains("Content-Security-Policy")).unwrap();
    assert!(policy.contains("script-src 'sha256-") && !policy.contains("unsafe"), "{policy}");
    // Nothing is loaded from elsewhere, and the same plan gives the same file.
    for loads in ["src=\"http", "href=\"http", "url(", "@import"] {
        assert!(!first.contains(loads), "{loads}");
    }
    assert_eq!(shop.run(&["review", "plans/hostile", "-o", "html"]).exits(0).stdout, first);
    shop.run(&["status", "-o", "html"]).exits(64).says(&["only `diff` and `review` write HTML"]);
}

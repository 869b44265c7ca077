//! The structure of the source: the order of modules, and what the library crates cannot do.

use std::path::{Path, PathBuf};

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};

/// The modules of each crate. A module may use only those before it, however the path is written.
/// `*` stands for each kind of target; what is not listed belongs to the module around it.
pub(crate) const LAYERS: [(&str, &str); 3] = [
    ("crates/core/src", "error_chain instant document trust"),
    ("crates/plan/src", "mask manifest template risk objects check plan"),
    (
        "src",
        "clock subprocess files git secrets config custody remote editor schema modules gitops render intake
        evidence applied observe policy ledger gate apply review workflow_error
        targets targets::init targets::*::client targets::*::preview targets::*::execute
        targets::connect targets::*::init targets::*::init_gitops targets::*::commit
        request pipeline model workflow mcp web cli",
    ),
];

/// The place of a module in the list, by its longest entry; `None` for a kind of target as a whole, which
/// would bring all of its layers into reach, and for what is not there.
fn layer(layers: &[String], path: &[String]) -> Option<usize> {
    let fits = |layer: &&String| {
        let parts: Vec<&str> = layer.split("::").collect();
        parts.len() <= path.len()
            && parts.iter().zip(path).all(|(part, name)| *part == "*" || part == name)
    };
    let longest = layers.iter().filter(fits).max_by_key(|layer| layer.split("::").count())?;
    let is_kind =
        path.len() == 2 && longest == "targets" && path[1].starts_with(char::is_lowercase);
    layers.iter().position(|layer| layer == longest).filter(|_| !is_kind)
}

/// Every way in which the source of one module leaves the order.
fn violations(layers: &[String], module: &[String], source: &str) -> Vec<String> {
    let file = syn::parse_file(source).unwrap();
    // Files that only declare the modules of a kind belong to the list of kinds.
    let own = layer(layers, module).or_else(|| layer(layers, &module[..1]));
    let mut visitor = Paths { layers, own, module: module.to_vec(), found: Vec::new() };
    visitor.visit_file(&file);
    visitor.found
}

struct Paths<'a> {
    layers: &'a [String],
    own: Option<usize>,
    module: Vec<String>,
    found: Vec<String>,
}

impl Paths<'_> {
    /// Checks a path as written; `open` says that it brings all of a module into reach.
    fn check(&mut self, segments: &[String], open: bool) {
        let mut at = self.module.clone();
        let mut rest = segments;
        match rest.first().map(String::as_str) {
            Some("crate") => at.clear(),
            Some("self" | "super") => {}
            Some(_) | None => return,
        }
        while let [first, more @ ..] = rest {
            match first.as_str() {
                "crate" | "self" => {}
                "super" => {
                    at.pop();
                }
                _ => break,
            }
            rest = more;
        }
        at.extend(rest.iter().filter(|name| *name != "self").cloned());
        let shown = segments.join("::");
        let own = self.own;
        match at.first() {
            None if open => self.found.push(format!("`{shown}` opens the crate's root")),
            None => {}
            Some(_) => {
                let named_at = layer(self.layers, &at);
                match (own, named_at) {
                    (Some(own), Some(named_at)) if named_at <= own => {}
                    (_, None) => self.found.push(format!("`{shown}` names no layer")),
                    _ => self.found.push(format!("`{shown}` names a layer below")),
                }
            }
        }
    }

    fn tree(&mut self, tree: &syn::UseTree, before: &[String]) {
        let mut path = before.to_vec();
        match tree {
            syn::UseTree::Path(item) => {
                path.push(item.ident.to_string());
                self.tree(&item.tree, &path);
            }
            syn::UseTree::Name(item) => {
                path.push(item.ident.to_string());
                self.check(&path, true);
            }
            syn::UseTree::Rename(item) => {
                path.push(item.ident.to_string());
                self.check(&path, true);
            }
            syn::UseTree::Glob(_) => self.check(&path, true),
            syn::UseTree::Group(group) => {
                for item in &group.items {
                    self.tree(item, &path);
                }
            }
        }
    }

    /// Paths inside macro calls, which are only tokens to the parser.
    fn tokens(&mut self, tokens: TokenStream) {
        let mut path: Vec<String> = Vec::new();
        let mut colons = 0;
        for token in tokens {
            match token {
                TokenTree::Ident(ident) => {
                    if colons != 2 {
                        self.check(&std::mem::take(&mut path), false);
                    }
                    path.push(ident.to_string());
                    colons = 0;
                }
                TokenTree::Punct(punct) if punct.as_char() == ':' => colons += 1,
                TokenTree::Group(group) => {
                    self.check(&std::mem::take(&mut path), false);
                    self.tokens(group.stream());
                    colons = 0;
                }
                TokenTree::Punct(_) | TokenTree::Literal(_) => {
                    self.check(&std::mem::take(&mut path), false);
                    colons = 0;
                }
            }
        }
        self.check(&path, false);
    }
}

impl<'ast> Visit<'ast> for Paths<'_> {
    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        self.tree(&item.tree, &[]);
    }
    fn visit_path(&mut self, path: &'ast syn::Path) {
        let segments: Vec<_> = path.segments.iter().map(|s| s.ident.to_string()).collect();
        self.check(&segments, false);
        visit::visit_path(self, path);
    }
    fn visit_macro(&mut self, item: &'ast syn::Macro) {
        self.tokens(item.tokens.clone());
        visit::visit_macro(self, item);
    }
    fn visit_item_mod(&mut self, item: &'ast syn::ItemMod) {
        self.module.push(item.ident.to_string());
        visit::visit_item_mod(self, item);
        self.module.pop();
    }
    fn visit_visibility(&mut self, _: &'ast syn::Visibility) {}
}

pub(crate) fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|end| end == "rs") {
            found.push(path);
        }
    }
}

#[test]
fn a_module_uses_only_modules_above_it() {
    for (folder, layers) in LAYERS {
        let layers: Vec<String> = layers.split_whitespace().map(str::to_owned).collect();
        check_crate(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &layers);
    }
}

fn check_crate(src: &Path, layers: &[String]) {
    let mut files = Vec::new();
    sources(src, &mut files);
    let mut found = Vec::new();
    let mut seen = 0;
    for file in files {
        let inside = file.strip_prefix(src).unwrap().with_extension("");
        let mut module: Vec<_> =
            inside.iter().map(|part| part.to_str().unwrap().to_owned()).collect();
        if module == ["lib"] || module == ["main"] {
            continue;
        }
        if module.last().is_some_and(|last| last == "mod") {
            module.pop();
        }
        seen += 1;
        let source = std::fs::read_to_string(&file).unwrap();
        for line in violations(layers, &module, &source) {
            found.push(format!("{}: {line}", inside.display()));
        }
    }
    assert!(seen > layers.len(), "only {seen} modules were read");
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn every_form_of_layering_violation_is_detected() {
    let layers =
        ["document", "targets::*::model", "targets", "plan", "gate", "targets::*::execute"]
            .map(str::to_owned);
    let module = ["plan".to_owned(), "seal".to_owned()];
    let good = [
        "use crate::document::ident::Label;",
        "use super::diff; fn f() { self::g(); super::diff::fields(); }",
        "use std::gate::Thing; use serde_json::Value;",
        "mod tests { use super::*; use super::super::diff; }",
        "fn f() { println!(\"{}\", crate::document::NAME); }",
        "pub(crate) fn f() {}",
        "use crate::targets::{self, directory::model::Model};",
    ];
    for source in good {
        assert_eq!(violations(&layers, &module, source), [""; 0], "{source}");
    }
    let bad = [
        "use crate::gate::Authorized;",
        "use crate::{document, gate::{self, Authorized}};",
        "pub use crate::gate::Authorized as Yes;",
        "pub use super::super::gate;",
        "use super::super::gate::Authorized;",
        "fn f() { crate::gate::open(); }",
        "fn f() -> super::super::gate::Authorized { todo() }",
        "fn f() { println!(\"{}\", crate::gate::NAME); }",
        "fn f() { vec![(super::super::gate::NAME)]; }",
        "use crate as root; fn f() { root::gate::open(); }",
        "use crate::*;",
        "use super::super::*;",
        "mod inner { use super::super::super::gate; }",
        "impl crate::gate::Open for X {}",
        "type X = Vec<crate::gate::Authorized>;",
        "use crate::elsewhere::X;",
        "use crate::targets::directory::execute::execute;",
        "use crate::targets::directory;",
        "use crate::targets::{self, directory::{self}};",
    ];
    for source in bad {
        assert!(!violations(&layers, &module, source).is_empty(), "{source}");
    }
}

#[test]
fn the_core_and_the_interfaces_match_on_no_target_kind() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut files = Vec::new();
    for module in ["observe", "gate", "apply", "review", "workflow", "mcp", "web", "cli"] {
        sources(&src.join(module), &mut files);
    }
    sources(&src.join("../crates/plan/src/plan"), &mut files);
    let variant = regex::Regex::new(r"\bTarget(Identity)?::[A-Z]").unwrap();
    files.retain(|file| variant.is_match(&std::fs::read_to_string(file).unwrap()));
    assert!(files.is_empty(), "ask the target's traits instead: {files:#?}");
}

#[test]
fn documents_and_plans_are_opened_without_io() {
    let mut files = Vec::new();
    for name in ["core", "plan"] {
        sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("crates").join(name), &mut files);
    }
    let io = r"\bstd::(\{|fs|process|env|os|path|io::[Ss]td|net::(Tcp|Udp|ToSocket))|::now(_utc)?\b|print(ln)?!";
    let io = regex::Regex::new(io).unwrap();
    assert!(files.len() > 100);
    files.retain(|file| io.is_match(&std::fs::read_to_string(file).unwrap()));
    assert!(files.is_empty(), "{files:#?}");
}

#[test]
fn the_library_crates_link_no_runtime_and_no_client() {
    for name in ["countersign-core", "countersign-plan", "countersign-policy"] {
        let tree = std::process::Command::new(env!("CARGO"))
            .args(["tree", "--offline", "--locked", "--edges=normal", "--prefix=none", "-p", name])
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .output()
            .unwrap();
        let linked = String::from_utf8(tree.stdout).unwrap();
        assert!(linked.contains("serde_json"), "{}", String::from_utf8_lossy(&tree.stderr));
        for unwanted in ["tokio", "kube", "k8s", "aws", "hyper", "reqwest", "cap-std"] {
            assert!(!linked.lines().any(|one| one.starts_with(unwanted)), "{name}: {unwanted}");
        }
    }
}

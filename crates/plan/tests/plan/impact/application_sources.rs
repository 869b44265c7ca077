//! An application that gets its sources or values in another form loses nothing.

use serde_json::{Value, json};

use super::harness::Table;
use super::neighbors::{custom, folder};
use super::repairs::{signed_row, with};

#[test]
fn a_new_source_renames_nothing() {
    const APPLICATION: &str = "argoproj.io/Application/shop/x";
    let mut table = Table::default();
    let source = |name: &str| json!({"chart": "web", "helm": {"releaseName": name}});
    let spec = json!({"sources": [source("a")], "syncPolicy": {"automated": {"prune": true}}});
    let edit = |fields: &[(&str, Value)]| {
        folder([custom("argoproj.io/v1alpha1", "Application", spec.clone())])
            .update_all(APPLICATION, fields)
    };
    let added = ("/spec/sources", json!([source("b"), source("a")]));
    signed_row(&mut table, "added", &edit(std::slice::from_ref(&added)), "R?", ".");
    table.row("renamed", &edit(&[("/spec/sources", json!([source("b")]))]), "D?", ".");
    table.row(
        "moved",
        &edit(&[added, ("/spec/destination", json!({"namespace": "b"}))]),
        "D?",
        ".",
    );
    table.end();
}

#[test]
fn empty_values_beside_values_from_are_no_loss() {
    let mut table = Table::default();
    let dropped = |value: &str| {
        let kept = json!({"valuesFrom": [{"kind": "Secret", "name": "login"}]});
        let spec = with(kept.clone(), "/values", json!({"login": {"id": value}}));
        let release = custom("helm.toolkit.fluxcd.io/v2", "HelmRelease", spec);
        folder([release]).update("helm.toolkit.fluxcd.io/HelmRelease/shop/x", "/spec", kept)
    };
    signed_row(&mut table, "empty", &dropped(""), "R?", ".");
    table.row("set", &dropped("a"), "O~", ".");
    table.end();
}

#[test]
fn another_spelling_of_a_url_is_no_other_source() {
    let mut table = Table::default();
    let spec = json!({"url": "https://git.example/shop"});
    let with_url = |url: &str| {
        folder([custom("source.toolkit.fluxcd.io/v1", "GitRepository", spec.clone())]).update(
            "source.toolkit.fluxcd.io/GitRepository/shop/x",
            "/spec/url",
            json!(url),
        )
    };
    signed_row(&mut table, "same", &with_url("https://git.example/Shop.git"), "R~", ".");
    table.row("other", &with_url("https://git.example/other"), "O~", ".");
    table.end();
}

#[test]
fn a_source_that_leaves_its_list_prunes_nothing() {
    let mut table = Table::default();
    let source = json!({"chart": "web", "helm": {"releaseName": "web"}});
    let policy = json!({"automated": {"prune": true}});
    let unlisted = |sources: Value| {
        let spec = json!({"sources": sources, "syncPolicy": policy});
        folder([custom("argoproj.io/v1alpha1", "Application", spec)]).update(
            "argoproj.io/Application/shop/x",
            "/spec",
            json!({"source": source, "syncPolicy": policy}),
        )
    };
    table.mentions(&unlisted(json!([source])), "R?", "keeps its only source");
    table.mentions(&unlisted(json!([source, {"chart": "db"}])), "D~", "objects of a source");
    table.end();
}

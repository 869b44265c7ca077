//! Tags and commits of this repository and of others.

use std::sync::atomic::{AtomicBool, Ordering};

use countersign_manifest::document::effect::Renderer;
use serde_json::json;

use super::registry::serve;
use super::{Fixture, Objects, URL, object, unknown};
use crate::support::git::git;
use crate::support::git_http::{AccessRules, GitHttp};
use crate::support::http::build_response;

/// Commits a version of `apps/pinned`, and returns the commit.
fn commit_version(fixture: &Fixture, version: &str) -> String {
    let settings = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "pinned"}, "data": {"version": version}});
    fixture.write("apps/pinned/settings.yaml", &settings.to_string());
    fixture.commit();
    git(&fixture.path(), &["rev-parse", "HEAD"]).trim().to_owned()
}

fn deploy(fixture: &Fixture, url: &str, revision: &str) -> Objects {
    let source = json!({"repoURL": url, "path": "apps/pinned", "targetRevision": revision});
    fixture.deploy(&[object("Application", "web", &json!({"source": source}).to_string())])
}

#[track_caller]
fn built_version(fixture: &Fixture, url: &str, revision: &str) -> String {
    let objects = deploy(fixture, url, revision);
    assert_eq!(unknown(&objects), "", "{revision}");
    objects["ConfigMap pinned"]["data"]["version"].as_str().unwrap().to_owned()
}

#[test]
fn own_tags_and_commits_come_from_the_checkout() {
    // Nothing is allowed, so nothing is contacted.
    let fixture = Fixture::new(Renderer::Argocd);
    let first = commit_version(&fixture, "first");
    commit_version(&fixture, "second");
    git(&fixture.path(), &["tag", "--message", "Second", "v1.2.0"]);
    commit_version(&fixture, "third");
    for (revision, expected) in
        [("v1.2.0", "second"), ("v1.*", "second"), (&first, "first"), (&first[..8], "first")]
    {
        assert_eq!(built_version(&fixture, URL, revision), expected);
    }
    // It may be a branch.
    assert!(unknown(&deploy(&fixture, URL, "v1")).ends_with("is not an allowed source"));
}

#[test]
fn an_own_branch_is_fetched_with_the_login_of_the_checkout() {
    let (mut fixture, forge) = (Fixture::new(Renderer::Argocd), Fixture::new(Renderer::Argocd));
    commit_version(&forge, "released");
    git(&forge.path(), &["branch", "release"]);
    let server = GitHttp::serve(forge.home.path(), AccessRules::login("alice", "secret"));
    let url = format!("http://{}/shop", server.address());
    fixture.settings.repositories = vec![url.clone()];
    git(&fixture.path(), &["remote", "add", "origin", &url]);
    git(&fixture.path(), &["config", "http.extraheader", "Authorization: Basic YWxpY2U6c2VjcmV0"]);
    assert_eq!(built_version(&fixture, &url, "release"), "released");
}

#[test]
fn another_repository_may_be_busy_redirect_and_be_named_by_a_short_commit() {
    let (mut fixture, other) = (Fixture::new(Renderer::Argocd), Fixture::new(Renderer::Argocd));
    let first = commit_version(&other, "first");
    commit_version(&other, "second");
    let server = GitHttp::serve(other.home.path(), AccessRules::open());
    let moved = format!("http://{}/shop", server.address());
    let location = format!("Location: {moved}/info/refs?service=git-upload-pack\r\n");
    let is_busy = AtomicBool::new(true);
    let old_server = serve(move |_| match is_busy.swap(false, Ordering::SeqCst) {
        true => build_response("429 Too Many Requests", "", b""),
        false => build_response("301 Moved Permanently", &location, b""),
    });
    let url = format!("http://{}/shop", old_server.address());
    fixture.settings.allow.push(url.clone());
    assert!(unknown(&deploy(&fixture, &url, &first[..8])).ends_with("cannot be downloaded"));
    assert_eq!(server.take_served(), []);
    fixture.settings.allow.push(moved);
    assert_eq!(built_version(&fixture, &url, &first[..8]), "first");
}

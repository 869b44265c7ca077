//! Finds the configuration of Renovate and the list of code owners in a checkout.

use std::path::Path;

/// Renovate keeps updating a branch whose other commits are by the addresses in this setting.
pub(crate) const RENOVATE_SETTING: &str = "gitIgnoredAuthors";

/// A text file of the checkout, if it can be read.
pub(crate) fn read_text(path: &Path) -> Option<String> {
    String::from_utf8(countersign_project::files::read_path(path, 4 << 20).ok()?).ok()
}

/// The path and text of Renovate's configuration, in the order in which it looks.
pub(crate) fn renovate_config(top: &Path) -> Option<(String, String)> {
    let names = [
        "renovate",
        ".github/renovate",
        ".gitlab/renovate",
        ".gitea/renovate",
        ".forgejo/renovate",
        ".renovaterc",
    ];
    let mut paths = names
        .into_iter()
        .flat_map(|name| [".json", ".jsonc", ".json5", ""].map(|end| format!("{name}{end}")));
    paths.find_map(|path| read_text(&top.join(&path)).map(|text| (path, text)))
}

/// The text of GitHub's `CODEOWNERS`.
pub(crate) fn code_owners(top: &Path) -> Option<String> {
    [".github", "", "docs"]
        .into_iter()
        .find_map(|folder| read_text(&top.join(folder).join("CODEOWNERS")))
}

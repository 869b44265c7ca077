//! Reads the environment of a target from its path.

use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::split;

use crate::config::is_production;

/// Words that name an environment. The first in this order wins, so that doubt means production.
const WORDS: &str = "preprod production prod prd staging stage stg integration acceptance uat qa \
    nonprod perf development develop dev sandbox sbox preview ephemeral testing test tst demo live";
/// Those of them that also begin the names of applications, as in `dev-desktops`.
const AMBIGUOUS_WORDS: &str =
    "integration acceptance perf development develop dev sandbox preview testing test demo live";
/// With words of two letters, these say where an environment is.
const PLACES: &str = "north south east west central asia europe";
/// What the names of variants end with, as in `usdfdev`. Longer ones come first.
const ENDINGS: [&str; 10] =
    ["nonprod", "preprod", "prod", "prd", "staging", "stg", "uat", "dev", "sbox", "int"];
/// Folders whose subfolders are variants of one deployment.
const VARIANT_FOLDERS: [&str; 7] =
    ["accounts", "clusters", "env", "environment", "environments", "envs", "overlays"];

/// The environment that a path or the name of a cluster suggests.
pub fn environment_in(text: &str) -> Option<Label> {
    let text = text.to_lowercase().replace("non-prod", "nonprod").replace("pre-prod", "preprod");
    let segments: Vec<&str> = text.split('/').collect();
    let variant = segments.windows(2).find_map(|pair| match pair {
        [folder, name] if is_variant_folder(folder) => known_ending(name),
        _ => None,
    });
    let mut words = Vec::new();
    for (at, segment) in segments.iter().enumerate() {
        let above = at.checked_sub(1).and_then(|above| segments.get(above));
        let is_variant = segments.len() == 1 || above.is_some_and(|above| is_variant_folder(above));
        words.extend(self::words(segment).filter(|word| is_variant || is_clear(word, segment)));
    }
    words.extend(variant);
    WORDS.split_whitespace().find(|name| words.contains(name)).or(variant)?.parse().ok()
}

/// The environment that the name of a set of values suggests, such as `usdfdev`.
pub fn environment_of_variant(name: &str) -> Option<Label> {
    // These short forms are too common to count as a part of a name.
    let name = if matches!(name, "non" | "np") { "nonprod" } else { name };
    environment_in(name).or_else(|| known_ending(&name.to_lowercase())?.parse().ok())
}

/// The environment of a folder like `staging` or `envs/eu-dev`. An application may be called
/// `test-runner`, so elsewhere a part of the name is not enough.
pub fn environment_of_folder(folder: &str) -> Option<Label> {
    let (above, name) = split(folder);
    let parent = split(above).1;
    let is_variant = is_environment_name(name) || is_variant_folder(parent);
    environment_in(&format!("{}/{name}", if is_variant_folder(parent) { parent } else { "" }))
        .filter(|_| is_variant)
}

/// Whether a folder has just the name of an environment.
pub fn is_environment_name(name: &str) -> bool {
    WORDS.split_whitespace().any(|word| word.eq_ignore_ascii_case(name))
}

/// Whether the subfolders of a folder with this name are variants of one deployment.
pub fn is_variant_folder(name: &str) -> bool {
    VARIANT_FOLDERS.contains(&name)
}

/// The environment of a target. A project has one for production, whatever its folders call it.
pub fn or_default(suggested: Option<Label>, default: &Label) -> Label {
    let is_other = |name: &Label| !(is_production(name) && is_production(default));
    suggested.filter(is_other).unwrap_or_else(|| default.clone())
}

/// Whether a word of a folder's name can only mean an environment.
fn is_clear(word: &str, folder: &str) -> bool {
    let is_in = |list: &str, word: &str| list.split_whitespace().any(|known| known == word);
    !is_in(AMBIGUOUS_WORDS, word)
        || (word == "dev" && words(folder).last() == Some(word))
        || words(folder).all(|other| other == word || other.len() <= 2 || is_in(PLACES, other))
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphabetic())
}

fn known_ending(name: &str) -> Option<&'static str> {
    // `endpoint` and `blueprint` are no environments.
    let is_word =
        |word: &str| ["oint", "print", "mint", "lint"].iter().any(|end| word.ends_with(end));
    let has = |ending: &&str| words(name).any(|word| word.ends_with(ending) && !is_word(word));
    ENDINGS.into_iter().find(has)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_form_counts_only_as_the_whole_name_of_values() {
        assert_eq!(environment_of_variant("non").unwrap().as_str(), "nonprod");
        assert_eq!(environment_of_variant("non-root"), None);
    }

    #[test]
    fn a_path_suggests_an_environment_only_by_whole_words_and_names_of_variants() {
        for (path, expected) in [
            ("apps/web/overlays/staging", Some("staging")),
            ("live/staging/vpc", Some("staging")),
            ("apps/demo/overlays/dev", Some("dev")),
            ("prod/apps/test-runner", Some("prod")),
            ("clusters/non-prod-eu", Some("nonprod")),
            ("environments/usdfdev", Some("dev")),
            ("environments/idfint", Some("int")),
            ("demo/envs/usdfprod", Some("prod")),
            ("non-prod/us-east-1/qa/mysql", Some("qa")),
            ("terraform/dev-us-east-1", Some("dev")),
            ("terraform/releases-dev", Some("dev")),
            ("terraform/dev-desktops", None),
            ("terraform/rustc-perf", None),
            ("apps/udev", None),
            ("overlays/backstage", None),
            ("overlays/endpoint", None),
            ("overlays/eu", None),
        ] {
            assert_eq!(environment_in(path).as_ref().map(Label::as_str), expected, "{path}");
        }
    }
}

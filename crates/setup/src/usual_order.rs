//! Proposes `environments.ENV.after` from the names of the environments, for `init` and `doctor`.

use countersign_core::document::ids::Label;
use countersign_project::config::{Config, PRODUCTION_NAMES};
use countersign_project::environment_names::environment_in;

/// The stages that a change usually goes through, each with the names that it has.
const STAGES: [&[&str]; 5] = [
    &["dev", "develop", "development"],
    &["test", "testing", "tst", "qa", "int", "integration"],
    &["staging", "stage", "stg", "uat", "acceptance", "nonprod"],
    &["preprod"],
    PRODUCTION_NAMES,
];

/// The environments of the nearest earlier stage. A sandbox, or a name that says nothing, has no stage.
pub(crate) fn usually_before<'c>(environment: &Label, config: &'c Config) -> Vec<&'c str> {
    let Some(own) = stage_of(environment) else { return Vec::new() };
    let stages = config.environments.keys().filter_map(stage_of);
    let Some(previous) = stages.filter(|stage| *stage < own).max() else { return Vec::new() };
    let earlier = config.environments.keys().filter(|name| stage_of(name) == Some(previous));
    earlier.map(Label::as_str).collect()
}

/// Whether a word is the name of a stage.
pub(crate) fn is_usual_environment(word: &str) -> bool {
    STAGES.iter().any(|names| names.contains(&word))
}

fn stage_of(environment: &Label) -> Option<usize> {
    let word = environment_in(environment.as_str())?;
    STAGES.iter().position(|names| names.contains(&word.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_environment_follows_the_nearest_earlier_stage() {
        let names = ["dev", "sandbox", "staging-eu", "staging-us", "prod", "shared"];
        let tables = names.map(|name| format!("[environments.{name}]\n")).concat();
        let config = Config::parse(&format!("name = \"shop\"\n{tables}")).unwrap();
        let before = names.map(|name| usually_before(&name.parse().unwrap(), &config).join(" "));
        assert_eq!(before, ["", "", "dev", "dev", "staging-eu staging-us", ""]);
    }
}

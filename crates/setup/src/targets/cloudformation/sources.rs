//! Finds the templates and parameter files that stacks are deployed from, by their names.

use countersign_change::proposal::{is_template, template_stem};
use countersign_core::document::ids::Label;
use countersign_manifest::kustomization::split;
use countersign_render::discovery::repository::RepositoryFiles;

use crate::usual_order::is_usual_environment;

/// A stack with its files, by their paths in the project.
pub(super) struct FoundStack {
    pub(super) name: String,
    pub(super) template: String,
    pub(super) parameters: Option<String>,
    pub(super) capabilities: Vec<&'static str>,
}

/// The files of a project that may belong to stacks.
pub(super) struct StackFiles {
    /// Each with the capabilities that it needs.
    templates: Vec<(String, Vec<&'static str>)>,
    parameters: Vec<String>,
}

impl StackFiles {
    pub(super) fn read(files: &RepositoryFiles) -> Self {
        let mut found = Self { templates: Vec::new(), parameters: Vec::new() };
        for path in files.project_paths() {
            if template_stem(path).is_none() || path.starts_with("plans/") {
                continue;
            }
            let text = files.text(&format!("{}{path}", files.prefix())).unwrap_or_default();
            if is_template(&text) {
                found.templates.push((path.to_owned(), capabilities_of(&text)));
            } else if text.contains("ParameterKey") || text.contains("\"Parameters\"") {
                found.parameters.push(path.to_owned());
            }
        }
        found
    }

    /// The stacks of one value of `--stack` that exactly one template is named after. If that value
    /// `is_alone` and the project has one template, its name does not matter.
    pub(super) fn stacks_of(
        &self,
        wanted: &str,
        is_alone: bool,
        environment: &Label,
    ) -> Vec<FoundStack> {
        let is_only = is_alone && self.templates.len() == 1;
        let mut stacks = Vec::new();
        for (template, capabilities) in &self.templates {
            let own = name_of(template);
            let name = match wanted.strip_suffix('*') {
                Some(start) if own.starts_with(start) => own,
                None if own == wanted || is_only => wanted,
                Some(_) | None => continue,
            };
            if self.templates.iter().filter(|(other, _)| name_of(other) == own).count() == 1 {
                stacks.push(FoundStack {
                    name: name.to_owned(),
                    template: template.clone(),
                    parameters: self.parameters_of(own, environment),
                    capabilities: capabilities.clone(),
                });
            }
        }
        stacks
    }

    /// The one file that is named after a template, and among several also after the environment. A file
    /// that is named after another environment never fits.
    fn parameters_of(&self, template: &str, environment: &Label) -> Option<String> {
        let names_environment = |path: &str| words(path).any(|word| word == environment.as_str());
        let mut fitting = self.parameters.clone();
        fitting.retain(|path| names_environment(path) || !words(path).any(is_usual_environment));
        if self.templates.len() > 1 {
            // `shop-data.json` has `shop` in its name, and belongs to the template `shop-data`.
            let names = Vec::from_iter(self.templates.iter().map(|(path, _)| name_of(path)));
            fitting.retain(|path| {
                let named = names.iter().filter(|name| path.contains(**name));
                named.max_by_key(|name| name.len()) == Some(&template)
            });
        }
        if fitting.len() > 1 {
            fitting.retain(|path| names_environment(path));
        }
        fitting.pop().filter(|_| fitting.is_empty())
    }
}

fn words(path: &str) -> impl Iterator<Item = &str> {
    path.split(|letter: char| !letter.is_ascii_alphanumeric())
}

/// `shop` for `shop.yaml`, `shop.cfn.yaml` and `shop/template.yaml`.
fn name_of(template: &str) -> &str {
    let (directory, file) = split(template);
    let stem = file.split('.').next().unwrap_or_default();
    if stem == "template" && !directory.is_empty() { split(directory).1 } else { stem }
}

fn capabilities_of(template: &str) -> Vec<&'static str> {
    let mut needed = Vec::new();
    if template.contains("AWS::IAM::") || template.contains("AWS::Serverless") {
        needed.push("CAPABILITY_NAMED_IAM");
    }
    if template.contains("Transform:") || template.contains("Transform\":") {
        needed.push("CAPABILITY_AUTO_EXPAND");
    }
    needed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stack_gets_no_parameters_of_another_stack_or_environment() {
        let files = StackFiles {
            templates: ["shop.yaml", "shop-data.yaml"].map(|path| (path.into(), Vec::new())).into(),
            parameters: ["shop.staging.json", "shop-data.prod.json"].map(String::from).into(),
        };
        let find = |template, environment: &str| {
            files.parameters_of(template, &environment.parse().unwrap())
        };
        assert_eq!(find("shop", "prod"), None);
        assert_eq!(find("shop", "staging").unwrap(), "shop.staging.json");
        assert_eq!(find("shop-data", "prod").unwrap(), "shop-data.prod.json");
    }
}

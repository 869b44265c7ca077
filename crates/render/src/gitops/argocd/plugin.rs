//! Builds a source whose plugin the trusted side has declared to be Kustomize or Helm, and finds the
//! plugins that can be declared so.

use std::collections::BTreeMap;
use std::sync::Arc;

use countersign_project::config::GitopsPlugin;
use serde_json::{Value, json};

use super::application::Source;
use super::{helm, kustomize};
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::output::{Output, parse_documents};
use crate::gitops::value::Fields;

/// The options in which Argo CD itself expands no variables. A plugin's shell does.
const UNEXPANDED_OPTIONS: [&str; 5] =
    ["releaseName", "namespace", "values", "namePrefix", "nameSuffix"];

/// The arguments of `kustomize build` that make no difference to a build here.
const NEUTRAL_ARGUMENTS: [&str; 6] = [
    ".",
    "./",
    "--enable-helm",
    "--load-restrictor",
    "LoadRestrictionsNone",
    "--load-restrictor=LoadRestrictionsNone",
];

pub(super) fn build(source: &Source<'_>, inputs: &mut Inputs) -> Built<Arc<Output>> {
    let name = source.settings.text("plugin/name");
    let Some(plugin) = source.context.engine.setup.settings.plugins.get(name) else {
        let remark = if name.is_empty() {
            ", where the empty name stands for a plugin without one"
        } else {
            ""
        };
        let renderer = if source.is_chart() { "helm" } else { "kustomize" };
        return Err(Failure::new("it needs a plugin of Argo CD").because(format!(
            "if the plugin only runs Kustomize or Helm, say so on the protected branch: `{} = {{ {renderer} = {{}} }}` in `[gitops.plugins]`{remark}",
            json!(name)
        )));
    };
    let (GitopsPlugin::Kustomize(options) | GitopsPlugin::Helm(options)) = plugin;
    let mut options = json!(options);
    ensure_all_is_used(source.settings.at("plugin"), &options)?;
    for option in UNEXPANDED_OPTIONS {
        if let Some(Value::String(text)) = options.get_mut(option) {
            *text = source.expand(text);
        }
    }
    // The plugin does not see what the Application has for these tools.
    let mut settings = source.settings.clone();
    settings.put("kustomize", options.clone());
    settings.put("helm", options);
    let source = Source { settings: &settings, ..*source };
    match plugin {
        GitopsPlugin::Kustomize(_) => kustomize::build(&source, inputs),
        GitopsPlugin::Helm(_) => helm::build(&source, inputs),
    }
}

/// The real plugin may do anything with a value that its declaration does not use.
fn ensure_all_is_used(given: &Value, options: &Value) -> Built<()> {
    if !given.list("parameters").is_empty() {
        return Err(Failure::new("it passes parameters to its plugin"));
    }
    let options = options.to_string();
    let words: Vec<&str> =
        options.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').collect();
    for entry in given.list("env") {
        let variable = format!("ARGOCD_ENV_{}", entry.text("name"));
        if !words.contains(&variable.as_str()) {
            let reason = format!("it passes {} to its plugin", entry.text("name"));
            let hint = format!("use ${variable} in the plugin's options in `[gitops.plugins]`");
            return Err(Failure::new(reason).because(hint));
        }
    }
    Ok(())
}

/// The plugins that a file defines, each with whether it does nothing but `kustomize build`.
pub(in crate::gitops) fn definitions(bytes: &[u8]) -> BTreeMap<String, bool> {
    let mut found = BTreeMap::new();
    for document in parse_documents("a file", bytes).unwrap_or_default() {
        find_definitions(&document.value, &mut found);
    }
    found
}

fn find_definitions(value: &Value, found: &mut BTreeMap<String, bool>) {
    let mut add = |name: &str, spec: &Value| {
        let name = match spec.text("version") {
            "" => name.to_owned(),
            version => format!("{name}-{version}"),
        };
        found.insert(name, only_runs_kustomize(spec));
    };
    if value.text("kind") == "ConfigManagementPlugin" {
        add(value.text("metadata/name"), value.at("spec"));
    }
    // The values of Argo CD's chart.
    value.members("cmp/plugins").into_iter().for_each(|(name, spec)| add(name, spec));
    for (_, member) in value.members("") {
        match member.as_str() {
            // A ConfigMap has the definition as a text.
            Some(text) if text.contains("kind: ConfigManagementPlugin") => {
                found.extend(definitions(text.as_bytes()));
            }
            Some(_) => {}
            None => find_definitions(member, found),
        }
    }
}

fn only_runs_kustomize(spec: &Value) -> bool {
    let command = [spec.texts("generate/command"), spec.texts("generate/args")].concat().join(" ");
    let words: Vec<&str> = command.split_whitespace().collect();
    let words = match words.as_slice() {
        ["sh" | "bash" | "/bin/sh" | "/bin/bash", "-c", rest @ ..] => rest,
        all => all,
    };
    let is_neutral =
        |arguments: &[&str]| arguments.iter().all(|one| NEUTRAL_ARGUMENTS.contains(one));
    !spec.has("init")
        && !command.trim().contains('\n')
        && matches!(words, ["kustomize", "build", arguments @ ..] if is_neutral(arguments))
}

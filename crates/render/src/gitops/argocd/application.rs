//! Builds an Application. Source: Argo CD, `reposerver/repository/repository.go`.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::Value;

use super::{directory, helm, kustomize, plugin, record_possible, sources};
use crate::gitops::application::Application;
use crate::gitops::context::Context;
use crate::gitops::download::{Puller, Revision};
use crate::gitops::failure::{Built, Failure};
use crate::gitops::inputs::Inputs;
use crate::gitops::kustomize::Place;
use crate::gitops::output::{Object, Output};
use crate::gitops::tree::{Tree, join, locate};
use crate::gitops::value::{Fields, UNKNOWN, plain, unknown};

/// One source of an Application.
pub(super) struct Source<'s> {
    pub(super) context: &'s Context<'s>,
    pub(super) application: &'s Application,
    pub(super) settings: &'s Value,
    pub(super) place: Place<'s>,
}

pub(in crate::gitops) fn build(
    context: &Context<'_>,
    application: &Application,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let mut parts = Vec::new();
    for source in sources(application.spec()) {
        if source.has("ref") && source.text("path").is_empty() && source.text("chart").is_empty() {
            continue;
        }
        let built = build_source(context, application, source, inputs);
        if built.is_err() {
            record_possible(context, source, inputs);
            helm::find_references(context, application, source, inputs);
        }
        parts.push(built);
    }
    if let [only] = parts.as_slice() {
        return only.clone();
    }
    inputs.is_partial = parts.iter().any(Result::is_err);
    let parts: Vec<_> = parts.into_iter().filter_map(|one| inputs.tolerate(one)).collect();
    let keys: Vec<&String> = parts.iter().map(|one| &one.key).collect();
    let namespace = application.default_namespace();
    context.engine.step(&("sources", keys, namespace), |_| {
        let all = parts.iter().map(|one| context.engine.objects(one)).collect::<Built<Vec<_>>>()?;
        // Of duplicates, the last one wins.
        let mut seen = BTreeSet::new();
        let is_last = |Object { value, .. }: &Object| {
            let ((group, kind), name) = (value.group_kind(), value.text("metadata/name"));
            let id = [group, kind, value.text_or("metadata/namespace", namespace), name];
            name.is_empty() || seen.insert(id.join("/"))
        };
        Ok(all.into_iter().flatten().rev().filter(is_last).collect())
    })
}

/// The files of a source, of which the caller wants `path`.
pub(super) fn files(
    context: &Context<'_>,
    source: &Value,
    path: &str,
    inputs: &mut Inputs,
) -> Built<Arc<Tree>> {
    let (url, revision) = (source.text("repoURL"), plain(source.at("targetRevision")));
    match source.text("chart") {
        _ if url.starts_with("oci://") => {
            context.engine.download_artifact(url, Revision::Name(&revision), Puller::ArgoCd, inputs)
        }
        "" => context.git_source(url, Revision::Name(&revision), path, inputs),
        chart if url.contains("://") => {
            context.engine.download_chart(url, chart, &revision, inputs)
        }
        chart => context.engine.download_chart(&format!("oci://{url}"), chart, &revision, inputs),
    }
}

fn build_source(
    context: &Context<'_>,
    application: &Application,
    written: &Value,
    inputs: &mut Inputs,
) -> Built<Arc<Output>> {
    let paths = ["path", "targetRevision", "helm/valueFiles", "kustomize/components"];
    if paths.iter().any(|field| written.at(field).to_string().contains(UNKNOWN)) {
        let failure = Failure::new("its files depend on a value that is not in Git");
        return Err(failure.because(super::clusters::HOW_TO_DECLARE));
    }
    if context.engine.setup.reads_more {
        helm::check_references(application, written)?;
    }
    let path =
        locate("", if written.text("chart").is_empty() { written.text("path") } else { "" })?;
    let tree = &files(context, written, &path, inputs)?;
    let folder = &tree.follow(&path, inputs)?;
    if !tree.is_folder(folder) {
        return Err(Failure::missing(&path));
    }
    let mut settings = written.clone();
    for name in
        [".argocd-source.yaml".into(), format!(".argocd-source-{}.yaml", application.name())]
    {
        if tree.contains(&join(folder, &name)) {
            let mut patch = context.engine.document(tree, &join(folder, &name), inputs)?;
            ["chart", "path", "repoURL", "targetRevision"]
                .iter()
                .for_each(|one| _ = patch.delete(one));
            json_patch::merge(&mut settings, &patch);
        }
    }
    let source =
        Source { context, application, settings: &settings, place: Place { tree, folder } };
    let built = source.build(inputs);
    built.inspect_err(|_| record_possible(context, &settings, inputs))
}

impl Source<'_> {
    fn build(&self, inputs: &mut Inputs) -> Built<Arc<Output>> {
        let Self { context, settings, place: place @ Place { tree, folder }, .. } = *self;
        if settings.has("plugin") {
            return plugin::build(self, inputs);
        }
        // Argo CD drops options that are all empty.
        let is_set = |tool: &&str| settings.members(tool).iter().any(|(_, one)| !is_zero(one));
        match ["helm", "kustomize", "directory"].into_iter().find(is_set) {
            Some("helm") => helm::build(self, inputs),
            Some("kustomize") => kustomize::build(self, inputs),
            None if self.is_chart() => helm::build(self, inputs),
            None if tree.kustomization(folder).is_some() => kustomize::build(self, inputs),
            Some(_) | None => {
                directory::build(context.engine, place, settings.at("directory"), inputs)
            }
        }
    }

    /// Whether Argo CD takes the folder for a chart, unless options choose a tool.
    pub(super) fn is_chart(&self) -> bool {
        let Place { tree, folder } = self.place;
        tree.kustomization(folder).is_none() && tree.contains(&join(folder, "Chart.yaml"))
    }

    /// Replaces `$NAME` and `${NAME}` with the variables of the build environment.
    pub(super) fn expand(&self, text: &str) -> String {
        let (mut out, mut rest) = (String::new(), text);
        while let Some((before, after)) = rest.split_once('$') {
            let end = match after.starts_with(|c: char| c.is_ascii_digit() || "*#$@!?-".contains(c))
            {
                true => Some(1),
                false => after.find(|c: char| !c.is_ascii_alphanumeric() && c != '_'),
            };
            let braced = after.strip_prefix('{').and_then(|inner| inner.split_once('}'));
            let name;
            (name, rest) = braced.or_else(|| after.split_at_checked(end?)).unwrap_or((after, ""));
            out.extend([before, &self.variable(name)]);
        }
        out + rest
    }

    fn variable(&self, name: &str) -> String {
        let spec = self.application.spec();
        String::from(match name {
            "" | "$" => "$",
            "ARGOCD_APP_NAME" => self.application.name(),
            "ARGOCD_APP_NAMESPACE" => spec.text("destination/namespace"),
            "ARGOCD_APP_PROJECT_NAME" => spec.text("project"),
            "ARGOCD_APP_SOURCE_PATH" => self.settings.text("path"),
            "ARGOCD_APP_SOURCE_REPO_URL" => self.settings.text("repoURL"),
            "ARGOCD_APP_SOURCE_TARGET_REVISION" => self.settings.text("targetRevision"),
            _ if name.starts_with("ARGOCD_APP_REVISION") || name.starts_with("KUBE_") => {
                return unknown(name);
            }
            _ => {
                // Only a plugin gets the variables of its Application.
                let mut given = self.settings.list("plugin/env").iter().rev();
                let wanted = name.strip_prefix("ARGOCD_ENV_");
                let entry = given.find(|entry| Some(entry.text("name")) == wanted);
                let value = entry.map(|entry| plain(entry.at("value"))).unwrap_or_default();
                return Source { settings: &without_plugin(self.settings), ..*self }.expand(&value);
            }
        })
    }
}

/// The variables of a plugin can use those of the build, but not each other.
fn without_plugin(settings: &Value) -> Value {
    let mut settings = settings.clone();
    settings.delete("plugin");
    settings
}

fn is_zero(value: &Value) -> bool {
    matches!(plain(value).as_str(), "" | "false" | "[]" | "{}")
}

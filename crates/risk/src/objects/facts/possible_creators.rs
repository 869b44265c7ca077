//! Finds what may create an object that no build shows: an operator, or an application that was not rendered.

use countersign_core::document::ids::ResourceId;
use countersign_manifest::document::build_gap::BuildGap;
use countersign_manifest::document::edited_file::is_unknown_effect;
use countersign_manifest::hook;
use serde_json::Value;

use super::graph::{Graph, Node};
use super::missing_references::as_stored;
use super::required_lists;
use crate::objects::object_fields::{has_text, sources, text};
use crate::objects::observed::FolderContents;

/// The groups and kinds of the objects that deploy others.
const APPLICATIONS: [(&str, &str); 3] = [
    ("argoproj.io", "Application"),
    ("helm.toolkit.fluxcd.io", "HelmRelease"),
    ("kustomize.toolkit.fluxcd.io", "Kustomization"),
];

/// The fields of an application after which its objects are named.
const NAME_FIELDS: [&str; 5] = [
    "/metadata/name",
    "/spec/releaseName",
    "/spec/chart/spec/chart",
    "/spec/values/fullnameOverride",
    "/spec/values/nameOverride",
];

/// The same in each source of an Application.
const SOURCE_NAME_FIELDS: [&str; 4] = [
    "/chart",
    "/helm/releaseName",
    "/helm/valuesObject/fullnameOverride",
    "/helm/valuesObject/nameOverride",
];

/// What may create one object. Two are enough to know, since only the user of the object does not count.
pub(super) struct Creators(Vec<ResourceId>);

impl Creators {
    pub(super) fn of(graph: &Graph<'_>, name: &ResourceId) -> Self {
        Self::find(graph, name, hides_objects)
    }

    /// Charts and operators name their objects after the release or the custom resource.
    fn find(
        graph: &Graph<'_>,
        name: &ResourceId,
        is_incomplete: fn(&Graph<'_>, &Node<'_>) -> bool,
    ) -> Self {
        if is_application(name) {
            return Self(Vec::new());
        }
        graph.request(|lists| required_lists::contents(lists, &name.namespace));
        request_applications(graph);
        let by_operator =
            graph.in_namespace(&name.namespace).filter(|node| may_derive(graph, node, name));
        let applications =
            APPLICATIONS.into_iter().flat_map(|(group, kind)| graph.of_kind(group, kind));
        let deploying = applications.map(|(_, node)| node).filter(|application| {
            (may_deploy(application, name) || may_download_service(graph, application, name))
                && is_incomplete(graph, application)
        });
        let distributing = std::iter::once_with(|| distributor(graph, name)).flatten();
        let all = by_operator.chain(distributing).chain(deploying);
        Self(all.take(2).map(|node| node.id.clone()).collect())
    }

    pub(super) fn has_other_than(&self, user: &ResourceId) -> bool {
        self.0.iter().any(|creator| creator != user)
    }
}

/// Whether something whose objects are unknown may create it.
pub(super) fn may_be_created(graph: &Graph<'_>, user: &ResourceId, name: &ResourceId) -> bool {
    Creators::find(graph, name, |graph, application| is_unbuilt(graph, application.id))
        .has_other_than(user)
}

/// Whether a controller may create an object for `node`.
fn may_derive(graph: &Graph<'_>, node: &Node<'_>, name: &ResourceId) -> bool {
    let Some(object) = node.after else { return false };
    // A chart names the hook that makes a certificate or a password after that Secret.
    if (node.id.kind.as_str(), name.kind.as_str()) == ("Job", "Secret") {
        return node.id.name.starts_with(&format!("{}-", name.name)) && hook::is_made_anew(object);
    }
    // No rule file says what these provide.
    let has_unknown_objects = graph.is_unknown_kind(node.id)
        || node.id.kind == "SecretProviderClass"
        || (node.id.kind == "StatefulSet" && name.kind == "PersistentVolumeClaim");
    let has_name = |spec| has_text(spec, &|text| text == name.name);
    has_unknown_objects
        && (is_named_after(name, node.id) || object.get("spec").is_some_and(has_name))
}

/// The ClusterExternalSecret that writes a Secret of this name into the namespaces that it selects.
fn distributor<'g, 'a>(graph: &'g Graph<'a>, name: &ResourceId) -> Option<&'g Node<'a>> {
    const WRITER: (&str, &str) = ("external-secrets.io", "ClusterExternalSecret");
    if name.kind != "Secret" {
        return None;
    }
    graph.request(|lists| required_lists::add_kind(lists, WRITER, ""));
    let writes_it = |writer: &Value| {
        let fields =
            ["/spec/externalSecretSpec/target/name", "/spec/externalSecretName", "/metadata/name"];
        fields.iter().map(|field| text(writer, field)).find(|own| !own.is_empty())
            == Some(&name.name)
    };
    let mut writers = graph.of_kind(WRITER.0, WRITER.1).map(|(_, writer)| writer);
    writers.find(|writer| writer.after.is_some_and(writes_it))
}

/// Operators derive the names of the Secrets, Services and claims that they offer. A ConfigMap with a
/// derived name is for their own pods.
fn is_named_after(name: &ResourceId, creator: &ResourceId) -> bool {
    name.name == creator.name || (name.kind != "ConfigMap" && name.name.contains(&creator.name))
}

/// Asks for all applications, and for the records of their gaps.
fn request_applications(graph: &Graph<'_>) {
    graph.request(|lists| {
        required_lists::add_kind(lists, ("countersign.invalid", "UnknownEffect"), "");
        for kind in APPLICATIONS {
            required_lists::add_kind(lists, kind, "");
        }
    });
}

fn gaps_of<'a>(graph: &Graph<'a>, application: &ResourceId) -> impl Iterator<Item = BuildGap<'a>> {
    let records = graph.nodes.iter().filter(|node| is_unknown_effect(node.id));
    let gaps = records.filter_map(|record| record.after).map(BuildGap::of_side);
    gaps.filter(move |gap| gap.is_about(application))
}

/// Whether the folder has all objects that the applications of Flux or Argo CD deploy to a namespace.
pub(super) fn has_rendered_applications(graph: &Graph<'_>, namespace: &str) -> bool {
    request_applications(graph);
    let mut applications =
        APPLICATIONS.into_iter().flat_map(|(group, kind)| graph.of_kind(group, kind));
    let may_hide_objects = |application: &Node<'_>| {
        let Some(object) = application.after else { return false };
        target_namespace(application.id, object).is_none_or(|target| target == namespace)
            && is_unbuilt(graph, application.id)
    };
    graph.related.contents == FolderContents::WithApplications
        && !applications.any(|(_, application)| may_hide_objects(application))
}

pub(super) fn is_application(id: &ResourceId) -> bool {
    APPLICATIONS.contains(&(id.group.as_str(), id.kind.as_str()))
}

pub(super) fn is_unbuilt(graph: &Graph<'_>, application: &ResourceId) -> bool {
    graph.related.contents != FolderContents::WithApplications
        || gaps_of(graph, application).next().is_some()
}

/// Whether an application may have objects that were not rendered. A kustomization is rendered without
/// the files that Git lacks, and so shows all that Git has. A chart without its values file is not.
fn hides_objects(graph: &Graph<'_>, application: &Node<'_>) -> bool {
    let mut all_sources = application.after.into_iter().flat_map(sources);
    let has_chart = application.id.kind == "HelmRelease"
        || all_sources.any(|source| source.get("helm").is_some());
    graph.related.contents != FolderContents::WithApplications
        || gaps_of(graph, application.id).any(|gap| has_chart || !gap.only_lacks_manifests())
}

/// Whether an application deploys to the namespace of an object, and is a part of its name.
fn may_deploy(application: &Node<'_>, name: &ResourceId) -> bool {
    let Some(object) = application.after else { return false };
    let of_sources =
        sources(object).flat_map(|source| SOURCE_NAME_FIELDS.map(|at| text(source, at)));
    let mut parts = NAME_FIELDS.into_iter().map(|at| text(object, at)).chain(of_sources);
    let namespace = target_namespace(application.id, object);
    namespace.is_none_or(|namespace| namespace == name.namespace || as_stored(name) != *name)
        && parts.any(|part| !part.is_empty() && name.name.contains(part))
}

/// Whether a kustomization for the namespace of a Service lacks a chart or base. Its own fields do not
/// tell how that names its objects.
fn may_download_service(graph: &Graph<'_>, application: &Node<'_>, name: &ResourceId) -> bool {
    let Some(object) = application.after else { return false };
    let has_directory = object.pointer("/spec/path").is_some()
        || sources(object).any(|source| source.get("path").is_some());
    let is_for_namespace = target_namespace(application.id, object) == Some(&name.namespace)
        || application.id.name.ends_with(&name.namespace);
    name.kind == "Service"
        && has_directory
        && is_for_namespace
        && gaps_of(graph, application.id).any(|gap| gap.awaits_download())
}

/// The namespace to which an application deploys, if it has one.
pub(super) fn target_namespace<'a>(own: &'a ResourceId, object: &'a Value) -> Option<&'a str> {
    let stated =
        ["/spec/targetNamespace", "/spec/destination/namespace"].map(|at| text(object, at));
    let default = (own.kind == "HelmRelease").then_some(own.namespace.as_str());
    stated.into_iter().find(|namespace| !namespace.is_empty()).or(default)
}

//! Targets whose manifests are rendered by Kustomize or Helm.

use countersign_core::document::ids::Label;
use countersign_manifest::document::effect::Renderer;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Target, TargetPath};

/// Options for `helm template`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields, default)]
pub struct HelmOptions {
    /// Release name. Default: the target's name.
    pub release: Option<String>,
    /// Values files in the project; later files take precedence. `FILE#/POINTER` reads values from
    /// inside a manifest, such as `apps/shop.yaml#/spec/source/helm/valuesObject` in an Argo CD
    /// Application.
    pub values: Vec<String>,
    /// Kubernetes version passed to the chart.
    pub kube_version: Option<String>,
    /// API versions passed to the chart, such as `monitoring.coreos.com/v1`.
    pub api_versions: Vec<String>,
    /// For a folder: leave out the hooks that only `helm test` runs. Nobody reviews them then.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skip_tests: bool,
    /// For a cluster: accept a chart that uses `lookup`, which then finds nothing, or
    /// `.Release.Revision`, which then is 1.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub offline: bool,
    /// For a cluster: also create and update the objects in `crds/` on upgrades, unlike Helm.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub upgrade_crds: bool,
}

/// How a target's manifests are rendered.
#[derive(Clone, Copy, Debug)]
pub struct RenderSettings<'c> {
    /// The tool to run.
    pub renderer: Renderer,
    /// The source folder.
    pub folder: &'c TargetPath,
    /// Helm options.
    pub helm: &'c HelmOptions,
    /// The default namespace.
    pub namespace: Option<&'c Label>,
}

impl Target {
    /// The cluster, if it is one.
    pub fn as_cluster(&self) -> Option<&super::KubernetesTarget> {
        if let Self::Kubernetes(cluster) = self { Some(cluster) } else { None }
    }

    /// The root module, if it is one.
    pub fn as_module(&self) -> Option<&super::OpentofuTarget> {
        if let Self::Opentofu(module) = self { Some(module) } else { None }
    }

    /// The root module, if it is one, to change its settings.
    pub fn as_module_mut(&mut self) -> Option<&mut super::OpentofuTarget> {
        if let Self::Opentofu(module) = self { Some(module) } else { None }
    }

    /// The stacks of an account, if it is those.
    pub fn as_stacks(&self) -> Option<&super::CloudformationTarget> {
        if let Self::Cloudformation(stacks) = self { Some(stacks) } else { None }
    }

    /// Whether it is a Helm release in a cluster.
    pub fn is_release(&self) -> bool {
        self.as_cluster().is_some_and(|cluster| cluster.render == Some(Renderer::Helm))
    }

    /// The render settings; `None` if the target does not use a renderer.
    pub fn render_settings(&self) -> Option<RenderSettings<'_>> {
        match self {
            Self::Directory(target) => Some(RenderSettings {
                renderer: target.render?,
                folder: &target.path,
                helm: &target.helm,
                namespace: target.namespace.as_ref(),
            }),
            Self::Kubernetes(target) => Some(RenderSettings {
                renderer: target.render?,
                folder: target.source.as_ref()?,
                helm: &target.helm,
                namespace: target.default_namespace(),
            }),
            Self::Cloudformation(_) | Self::Opentofu(_) => None,
        }
    }
}

/// Checks that the options match the renderer.
pub(super) fn validate_options(
    render: Option<Renderer>,
    helm: &HelmOptions,
    has_folder: bool,
) -> Result<(), String> {
    if render.is_some() && !has_folder {
        return Err("`render` needs `source`, the directory that is rendered".to_owned());
    }
    if matches!(render, None | Some(Renderer::Kustomize | Renderer::Command))
        && *helm != HelmOptions::default()
    {
        return Err("`helm` needs `render = \"helm\"`".to_owned());
    }
    Ok(())
}

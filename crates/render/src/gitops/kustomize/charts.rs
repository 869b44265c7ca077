//! Inflates the `helmCharts` of a kustomization. Kustomize's `--enable-helm` would download charts
//! and run Helm plugins from the repository. Source: Kustomize, `HelmChartInflationGenerator.go`.

use serde_json::{Value, json};

use super::Place;
use super::references::Rewriter;
use crate::gitops::failure::Built;
use crate::gitops::helm::Release;
use crate::gitops::output::{Object, to_file};
use crate::gitops::tree::{Blob, locate};
use crate::gitops::value::{Fields, merge, parse, plain};

/// Since version 5.8, Kustomize leaves the namespace of an object with this annotation as it is.
const FROM_CHART: &str = "internal.config.kubernetes.io/helm-generated";

/// The fields of an item of `helmCharts`. Source: Kustomize, `helmchartargs.go`.
const FIELDS: [&str; 17] = [
    "additionalValuesFiles",
    "apiVersions",
    "debug",
    "devel",
    "includeCRDs",
    "kubeVersion",
    "name",
    "nameTemplate",
    "namespace",
    "releaseName",
    "repo",
    "skipHooks",
    "skipTests",
    "valuesFile",
    "valuesInline",
    "valuesMerge",
    "version",
];

/// Whether Kustomize refuses an item of `helmCharts`. Go matches the names of fields in any case.
pub(super) fn has_unknown_field(entry: &Value) -> bool {
    let mut names = entry.as_object().into_iter().flat_map(|fields| fields.keys());
    names.any(|name| !FIELDS.iter().any(|known| known.eq_ignore_ascii_case(name)))
}

impl Rewriter<'_> {
    /// The manifests of one chart.
    pub(super) fn inflate(&mut self, entry: &Value) -> Built<Blob> {
        let (engine, Place { tree, folder }) = (self.engine, self.place);
        // The values are recorded even if the chart is unavailable.
        let file = entry.at("valuesFile").as_str().map(|path| self.file(path));
        let more = entry.texts("additionalValuesFiles");
        let more: Vec<Built<Blob>> = more.into_iter().map(|path| self.file(path)).collect();

        let (name, url, version) =
            (entry.text("name"), entry.text("repo"), plain(entry.at("version")));
        let home = entry.text_or("chartHome", "charts");
        let folder = &match url.is_empty() || version.is_empty() {
            true => locate(folder, &format!("{home}/{name}"))?,
            false => locate(folder, &format!("{home}/{name}-{version}/{name}"))?,
        };
        let chart = match url.is_empty() || tree.contains(&tree.follow(folder, self.inputs)?) {
            true => engine.chart(Place { tree, folder }, self.inputs)?,
            false => {
                let tree = &engine.download_chart(url, name, &version, self.inputs)?;
                engine.chart(Place { tree, folder: "" }, self.inputs)?
            }
        };

        let mut values = file.transpose()?.or_else(|| chart.files.get("values.yaml").cloned());
        if !entry.members("valuesInline").is_empty() {
            let inline = entry.at("valuesInline").clone();
            let of_file = values.map(|blob| parse("`valuesFile`", engine.bytes(&blob)?));
            let of_file = of_file.transpose()?.unwrap_or_else(|| json!({}));
            let (mut base, over) = match entry.text("valuesMerge") {
                "replace" => (json!({}), inline),
                "merge" => (inline, of_file),
                _ => (of_file, inline),
            };
            merge(&mut base, &over);
            values = Some(Blob::new(base.to_string()));
        }
        let release = Release {
            name: entry
                .text_or("releaseName", entry.text_or("nameTemplate", "release-name"))
                .into(),
            namespace: entry.text_or("namespace", "default").to_owned(),
            values: values.into_iter().map(Ok).chain(more).collect::<Built<_>>()?,
            skip_crds: !entry.is_true("includeCRDs"),
            skip_hooks: entry.is_true("skipHooks"),
            adds_builtin_apis: engine.setup.reads_more,
            ..Release::default()
        };
        let output = engine.helm(&chart, &release.with_capabilities(entry), self.inputs)?;
        let mut objects = engine.objects(&output)?;
        for Object { value, .. } in &mut objects {
            // A release without a namespace gets that of a kustomization further up.
            if entry.has("namespace") || value.text_or("metadata/namespace", "default") != "default"
            {
                value.slot("metadata/annotations").put(FROM_CHART, "true");
            }
        }
        Ok(to_file(&objects))
    }
}

/// Removes that annotation from the output of an older Kustomize, which does not know it.
pub(in crate::gitops) fn without_marks(printed: Vec<u8>) -> Vec<u8> {
    let mark = format!("\n    {FROM_CHART}: \"true\"");
    match str::from_utf8(&printed) {
        Ok(text) if text.contains(&mark) => text
            .replace(&format!("{mark}\n    "), "\n    ")
            .replace(&format!("\n  annotations:{mark}"), "")
            .replace(&mark, "")
            .into_bytes(),
        Ok(_) | Err(_) => printed,
    }
}

//! Finds the API groups that a release could look for in `.Capabilities.APIVersions`.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

use super::{Chart, Release};
use crate::gitops::engine::Engine;
use crate::gitops::failure::Built;
use crate::gitops::tree::Blob;
use crate::gitops::value::digest;

/// Matches a name with dots before a slash or a quote. The group of a custom API has a dot.
static GROUP: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"([a-z0-9-]+(?:\.[a-z0-9-]+)+)[/"]"#).ok());

fn groups_in(texts: &[String]) -> BTreeSet<String> {
    let pairs = texts.iter().flat_map(|text| GROUP.iter().map(move |pattern| (pattern, text)));
    let captures = pairs.flat_map(|(pattern, text)| pattern.captures_iter(text));
    captures.filter_map(|found| Some(found.get(1)?.as_str().to_owned())).collect()
}

impl Engine {
    /// Every group that the chart or its values name, since helpers pass such names around. None if
    /// no template asks for APIs.
    pub(in crate::gitops) fn api_groups(
        &self,
        chart: &Chart,
        release: &Release,
    ) -> Built<BTreeSet<String>> {
        let of_chart = self.cached(&self.entry(&chart.digest, "api-groups"), || {
            let files = chart
                .files
                .iter()
                .filter(|(path, _)| path.contains("templates/") || path.ends_with("values.yaml"));
            let texts = self.texts(files.map(|(_, blob)| blob).collect())?;
            let asks = texts.iter().any(|text| text.contains("APIVersions"));
            Ok(asks.then(|| groups_in(&texts)))
        })?;
        let Some(mut groups) = of_chart else { return Ok(BTreeSet::new()) };
        groups.extend(self.cached(&self.entry(&digest(release), "api-groups"), || {
            let mut texts = self.texts(release.values.iter().collect())?;
            texts.extend(release.parameters.iter().map(|(_, assignment)| assignment.clone()));
            Ok(groups_in(&texts))
        })?);
        Ok(groups)
    }

    pub(super) fn texts(&self, blobs: Vec<&Blob>) -> Built<Vec<String>> {
        self.load(blobs.iter().copied())?;
        let loaded = blobs.into_iter().filter_map(Blob::loaded);
        Ok(loaded.map(|bytes| String::from_utf8_lossy(bytes).into_owned()).collect())
    }
}

//! Renders the old chart with the new values, as a controller does that has not taken the edits of the chart.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::ChartRelease;
use super::varying::ObjectName;
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Blame, Built};
use crate::gitops::value::Fields;

/// What the old chart does with the new values.
pub(in crate::gitops) enum KeptChart {
    /// Helm fails, so every object stays as it is.
    Fails,
    /// Helm renders other objects than with the new chart.
    Differs {
        /// These stay as they are.
        waiting: BTreeSet<ObjectName>,
        /// Both the old and the new release have these.
        deleted: BTreeSet<ObjectName>,
        /// These are added or changed, and are like those of neither release.
        altered: BTreeSet<ObjectName>,
    },
}

impl Engine {
    /// `None` if the new chart has another name or version, or if its edits make no difference.
    pub(in crate::gitops) fn with_kept_chart(
        &self,
        old: &ChartRelease,
        new: &ChartRelease,
    ) -> Built<Option<KeptChart>> {
        if old.chart.digest == new.chart.digest || self.package(old)? != self.package(new)? {
            return Ok(None);
        }
        let kept = ChartRelease { chart: old.chart.clone(), release: new.release.clone() };
        let kept = match self.rendered_objects(&kept) {
            Err(failure) if failure.blame == Blame::Program => return Ok(Some(KeptChart::Fails)),
            result => result?,
        };
        let (old, new) = (self.rendered_objects(old)?, self.rendered_objects(new)?);
        if kept == new {
            return Ok(None);
        }
        let (mut waiting, mut deleted, mut altered) =
            <(BTreeSet<_>, BTreeSet<_>, BTreeSet<_>)>::default();
        for name in kept.keys().chain(new.keys()).filter(|name| kept.get(*name) != new.get(*name)) {
            let group = match kept.get(name) {
                object if object == old.get(name) => &mut waiting,
                None => &mut deleted,
                Some(_) => &mut altered,
            };
            group.insert(name.clone());
        }
        Ok(Some(KeptChart::Differs { waiting, deleted, altered }))
    }

    fn package(&self, of: &ChartRelease) -> Built<[Value; 2]> {
        let metadata = self.chart_file(&of.chart.files, "Chart.yaml")?;
        Ok(["name", "version"].map(|field| metadata.at(field).clone()))
    }

    fn rendered_objects(&self, of: &ChartRelease) -> Built<BTreeMap<ObjectName, BTreeSet<String>>> {
        let mut texts: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (name, text) in self.steady_texts(&*self.template(&of.chart, &of.release)?)? {
            texts.entry(name).or_default().insert(text);
        }
        Ok(texts)
    }
}

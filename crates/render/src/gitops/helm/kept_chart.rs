//! Renders the old chart with the new values, as a controller does that has not taken the edits of the chart.

use std::collections::BTreeSet;

use super::{ChartRelease, placeholder};
use crate::gitops::engine::Engine;
use crate::gitops::failure::{Blame, Built};
use crate::gitops::value::Fields;

/// What the old chart does with the new values.
pub(in crate::gitops) enum KeptChart {
    /// Helm fails, so every object stays as it is.
    Fails,
    /// The kinds and names of the objects that it adds, changes or deletes.
    Updates(BTreeSet<[String; 2]>),
}

/// The kind and name of an object, and its text without random values.
type RenderedObject = ([String; 2], String);

impl Engine {
    /// `None` if the new chart has another version, or if its edits make no difference.
    pub(in crate::gitops) fn with_kept_chart(
        &self,
        old: &ChartRelease,
        new: &ChartRelease,
    ) -> Built<Option<KeptChart>> {
        let version = |of: &ChartRelease| {
            self.chart_file(&of.chart.files, "Chart.yaml").map(|file| file.at("version").clone())
        };
        if old.chart.digest == new.chart.digest || version(old)? != version(new)? {
            return Ok(None);
        }
        let kept = ChartRelease { chart: old.chart.clone(), release: new.release.clone() };
        let objects = match self.rendered_objects(&kept) {
            Err(failure) if failure.blame == Blame::Program => return Ok(Some(KeptChart::Fails)),
            result => result?,
        };
        if objects == self.rendered_objects(new)? {
            return Ok(None);
        }
        let old_objects = self.rendered_objects(old)?;
        let updated = old_objects.symmetric_difference(&objects).map(|(name, _)| name.clone());
        Ok(Some(KeptChart::Updates(updated.collect())))
    }

    fn rendered_objects(&self, of: &ChartRelease) -> Built<BTreeSet<RenderedObject>> {
        let output = self.template(&of.chart, &of.release)?;
        let random = placeholder(&output.key);
        let objects = self.objects(&output)?.into_iter().map(|object| {
            let [kind, _, name] = object.value.identity();
            ([kind, name].map(str::to_owned), object.value.to_string().replace(&random, ""))
        });
        Ok(objects.collect())
    }
}

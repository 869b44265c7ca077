//! A rule file sees only that a field changes. These rules look at the whole object, where another
//! value may take the place of a lost one.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::objects::class::aliases::DISRUPTIVE;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{list, members, strings, text};

/// When the finding of a built-in rule does not hold.
struct Exception {
    rule: &'static str,
    /// Gets the object before and after the change.
    applies: fn(&Value, &Value) -> bool,
    says: &'static str,
}

const EXCEPTIONS: [Exception; 5] = [
    Exception {
        rule: "argo.files-excluded",
        applies: only_adds_sources,
        says: "also deploys some files of a new source",
    },
    Exception {
        rule: "argo.values-file-removed",
        applies: |before, after| moves_values(before, after) || keeps_values_files(before, after),
        says: "takes values from another place",
    },
    Exception {
        rule: "external-secrets.entry-removed",
        applies: extracts_as_many_entries,
        says: "reads another entry, whose keys are not known",
    },
    Exception {
        rule: "flux.chart-switched",
        applies: keeps_chart_name,
        says: "takes a chart of the same name from another place",
    },
    Exception {
        rule: "istio.hosts-narrowed",
        applies: moves_mesh_to_gateways,
        says: "has mesh as a gateway instead of a host",
    },
];

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    for Exception { rule, applies, says } in EXCEPTIONS {
        if out.has(rule)
            && !context.case.rules.is_own(rule)
            && applies(context.before(), context.after())
        {
            out.lower(&[rule], DISRUPTIVE, says);
            out.leave_to_people();
        }
    }
}

/// The sources of an Application, or of the template of an ApplicationSet.
fn sources(application: &Value) -> impl Iterator<Item = &Value> {
    let application = application.pointer("/spec/template").unwrap_or(application);
    let several = list(application, "/spec/sources");
    // Argo CD ignores `source` beside `sources`.
    several.iter().chain(application.pointer("/spec/source").filter(|_| several.is_empty()))
}

fn only_adds_sources(before: &Value, after: &Value) -> bool {
    fn content(source: &Value) -> impl Iterator<Item = (&str, &Value)> {
        members(source, "").filter(|(field, _)| *field != "targetRevision")
    }
    sources(before).all(|old| sources(after).any(|new| content(old).eq(content(new))))
}

/// Whether each source keeps its chart, and gets values from as many places as before.
fn moves_values(before: &Value, after: &Value) -> bool {
    fn chart(source: &Value) -> [&str; 3] {
        ["/chart", "/path", "/helm/releaseName"].map(|at| text(source, at))
    }
    sources(before).filter(|old| count_value_inputs(old) > 0).all(|old| {
        let successors = sources(after).filter(|new| chart(new) == chart(old));
        let fewest = successors.map(count_value_inputs).min();
        fewest.is_some_and(|count| count >= count_value_inputs(old))
    })
}

/// Whether the only source with values files still reads them all, under whatever name.
fn keeps_values_files(before: &Value, after: &Value) -> bool {
    let [old, new] = [before, after].map(|side| {
        Vec::from_iter(sources(side).map(values_paths).filter(|paths| !paths.is_empty()))
    });
    matches!((old.as_slice(), new.as_slice()), ([old], [new]) if old.is_subset(new))
}

/// `$NAME/` stands for the root of a repository. Other entries start at the directory of the source.
fn values_paths(source: &Value) -> BTreeSet<String> {
    let entries = strings(source, "/helm/valueFiles");
    let paths = entries.map(|entry| match entry.split_once('/') {
        Some((reference, path)) if reference.starts_with('$') => path.to_owned(),
        Some(_) | None => format!("{}/{entry}", text(source, "/path")),
    });
    paths.collect()
}

fn count_value_inputs(source: &Value) -> usize {
    let sets_key = |line: &str| line.split('#').next().is_some_and(|code| code.contains(':'));
    // Argo CD ignores `values` beside `valuesObject`.
    let has_inline_values = match source.pointer("/helm/valuesObject") {
        Some(values) => members(values, "").next().is_some(),
        None => text(source, "/helm/values").lines().any(sets_key),
    };
    count_distinct(strings(source, "/helm/valueFiles")) + usize::from(has_inline_values)
}

fn extracts_as_many_entries(before: &Value, after: &Value) -> bool {
    let [old, new] = [before, after].map(|side| {
        count_distinct(list(side, "/spec/dataFrom").iter().map(|entry| text(entry, "/extract/key")))
    });
    new >= old
}

fn count_distinct<'a>(names: impl Iterator<Item = &'a str>) -> usize {
    names.filter(|name| !name.is_empty()).collect::<BTreeSet<_>>().len()
}

/// A HelmRelease names a chart in Git by its directory, which Helm's convention names after the chart.
fn keeps_chart_name(before: &Value, after: &Value) -> bool {
    let [old, new] = [before, after].map(|side| text(side, "/spec/chart/spec/chart"));
    let ends_with =
        |path: &str, name: &str| path.rsplit_once('/').is_some_and(|(_, last)| last == name);
    ends_with(old, new) || ends_with(new, old)
}

/// `mesh` stands for all sidecars, but only among the gateways of a VirtualService.
fn moves_mesh_to_gateways(before: &Value, after: &Value) -> bool {
    let kept = list(after, "/spec/hosts");
    list(before, "/spec/hosts").iter().all(|host| host == "mesh" || kept.contains(host))
        && strings(after, "/spec/gateways").any(|gateway| gateway == "mesh")
}

//! A rule file sees only that a field changes. These rules look at the whole object, where another
//! value may take the place of a lost one, or where the old value had no effect.

use std::collections::BTreeSet;

use countersign_manifest::document::json::scalars;
use countersign_manifest::source_url::is_surely_same_repository;
use serde_json::Value;

use super::unaffected_neighbors::{self, keeps_scope};
use crate::objects::class::aliases::{DISRUPTIVE, POSSIBLE};
use crate::objects::class::net_effect::network_policies::selector_covers;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::object_fields::{has_text, is_true_at, list, members, sources, strings, text};
use crate::rules::Match;
use crate::rules::pattern::glob;

/// When the finding of a built-in rule does not hold.
struct Exception {
    rule: &'static str,
    /// Gets the object before and after the change.
    applies: fn(&Value, &Value) -> bool,
    says: &'static str,
}

const EXCEPTIONS: [Exception; 27] = [
    Exception {
        rule: "argo.files-excluded",
        applies: |before, after| {
            only_adds_sources(before, after) || only_includes_more(before, after)
        },
        says: "also deploys further files",
    },
    Exception {
        rule: "argo.objects-renamed",
        applies: |before, after| {
            only_adds_sources(before, after) && keeps_destination(before, after)
        },
        says: "also deploys a new source",
    },
    Exception {
        rule: "argo.project-roles-widened",
        applies: only_denies_more,
        says: "its members may do less",
    },
    Exception {
        rule: "argo.project-widened",
        applies: admitted_these_kinds,
        says: "admits no kind that it did not admit before",
    },
    Exception {
        rule: "argo.repository-switched",
        applies: keeps_repositories,
        says: "has another spelling of its URL",
    },
    Exception {
        rule: "argo.revision",
        applies: |before, after| {
            has_further_sources(before, after) || has_further_sources(after, before)
        },
        says: "has another set of sources",
    },
    Exception {
        rule: "argo.source-removed",
        applies: |before, after| {
            sources(before).next().is_some() && sources(before).eq(sources(after))
        },
        says: "keeps its only source",
    },
    Exception {
        rule: "argo.values-file-removed",
        applies: |before, after| moves_values(before, after) || keeps_values_files(before, after),
        says: "takes values from another place",
    },
    Exception {
        rule: "cert-manager.solver-removed",
        applies: only_replaces_solvers,
        says: "answers challenges in another way",
    },
    Exception {
        rule: "cloudnative-pg.retention-cut",
        applies: |before, _| is_cluster_without_backups(before),
        says: "sets up backups; its retention also applies to any that the destination has already",
    },
    Exception {
        rule: "external-secrets.entry-removed",
        applies: extracts_as_many_entries,
        says: "reads another entry, whose keys are not known",
    },
    Exception {
        rule: "external-secrets.key-removed",
        applies: only_drops_unused_inputs,
        says: "no longer fetches a value that its template does not name",
    },
    Exception {
        rule: "external-secrets.template-replaces",
        applies: template_keeps_keys,
        says: "its Secret keeps its keys, with the values of the template",
    },
    Exception {
        rule: "flux.chart-switched",
        applies: keeps_chart_name,
        says: "names its chart by another path, which ends in the same name",
    },
    Exception {
        rule: "flux.revision",
        applies: |before, after| {
            only_respells_url(before, after)
                && before.pointer("/spec/version") == after.pointer("/spec/version")
        },
        says: "has another spelling of its URL",
    },
    Exception {
        rule: "flux.source-switched",
        applies: only_respells_url,
        says: "has another spelling of its URL",
    },
    Exception {
        rule: "flux.values-removed",
        applies: only_drops_empty_values,
        says: "drops only empty values, and keeps valuesFrom",
    },
    Exception {
        rule: "istio.hosts-narrowed",
        applies: moves_mesh_to_gateways,
        says: "has mesh as a gateway instead of a host",
    },
    Exception {
        rule: "longhorn.job-deleted",
        applies: |before, _| only_frees_space(before),
        says: "no longer frees space; it took no backups or snapshots",
    },
    Exception {
        rule: "longhorn.job-narrowed",
        applies: |before, after| only_frees_space(before) && only_frees_space(after),
        says: "only frees space, and takes no backups or snapshots",
    },
    Exception {
        rule: "longhorn.target-deleted",
        applies: |before, _| before.pointer("/spec/backupTargetURL").is_some_and(|url| url == ""),
        says: "was unused, since its URL is empty",
    },
    Exception {
        rule: "platform.policy-enforced",
        applies: enforced_these_rules,
        says: "enforced the same rules before",
    },
    Exception {
        rule: "platform.policy-only-reports",
        applies: |before, _| {
            text(before, "/apiVersion").starts_with("kyverno.io/")
                && !has_text(before, &|text| text.eq_ignore_ascii_case("Enforce"))
        },
        says: "only reported before, too",
    },
    Exception {
        rule: "prometheus.targets-changed",
        applies: only_widens_selector,
        says: "selects all that it did",
    },
    Exception {
        rule: "velero.filter-added",
        applies: only_includes_everything,
        says: "includes all that it did",
    },
    Exception {
        rule: "velero.includes-less",
        applies: only_includes_everything,
        says: "includes all that it did",
    },
    Exception {
        rule: "velero.schedule-deleted",
        applies: |before, _| is_true_at(before, "/spec/paused"),
        says: "was paused, and took no backups",
    },
];

/// Takes the alarm and the flags from each match that has an exception. People still sign.
pub(super) fn lower_matches(
    context: &RuleContext<'_>,
    matches: &mut [Match<'_>],
    out: &mut Findings,
) {
    for matched in matches {
        if matched.flags.is_empty() && is_in_kept_source(context, matched) {
            matched.class = matched.class.min(DISRUPTIVE);
            matched.says = "".into();
            out.leave_to_people();
        }
        let exception = EXCEPTIONS.iter().find(|exception| {
            exception.rule == matched.rule && (exception.applies)(context.before(), context.after())
        });
        let says = exception.map(|exception| exception.says);
        if let Some(says) = says.or_else(|| unaffected_neighbors::exception(&matched.rule, context))
            && !context.case.rules.is_own(&matched.rule)
        {
            matched.class = matched.class.min(DISRUPTIVE);
            matched.certainty = POSSIBLE;
            matched.flags = &[];
            matched.says = says.into();
            out.leave_to_people();
        }
    }
}

/// Whether a built-in rule is about a source that only moves between `source` and `sources`.
fn is_in_kept_source(context: &RuleContext<'_>, matched: &Match<'_>) -> bool {
    let sides = [(context.before(), context.after()), (context.after(), context.before())];
    let is_kept = sides.into_iter().any(|(single, multiple)| {
        let source =
            single.pointer("/spec/source").filter(|_| list(single, "/spec/sources").is_empty());
        let position = list(multiple, "/spec/sources").iter().position(|item| Some(item) == source);
        position.is_some_and(|position| {
            let path = matched.path.as_str();
            path.starts_with("/spec/source/")
                || path.starts_with(&format!("/spec/sources/{position}/"))
        })
    });
    is_kept && !context.case.rules.is_own(&matched.rule)
}

/// Whether `more` has each source of `fewer` as it is, and others.
fn has_further_sources(fewer: &Value, more: &Value) -> bool {
    sources(fewer).count() < sources(more).count()
        && sources(fewer).all(|source| sources(more).any(|other| other == source))
}

fn keeps_destination(before: &Value, after: &Value) -> bool {
    let fields = ["/spec/destination", "/spec/template/spec/destination"];
    fields.iter().all(|field| before.pointer(field) == after.pointer(field))
}

fn only_adds_sources(before: &Value, after: &Value) -> bool {
    fn content(source: &Value) -> impl Iterator<Item = (&str, &Value)> {
        members(source, "").filter(|(field, _)| *field != "targetRevision")
    }
    sources(before).all(|old| {
        let copies_in =
            |side| sources(side).filter(|other| content(old).eq(content(other))).count();
        copies_in(after) >= copies_in(before)
    })
}

/// Whether each source keeps the patterns that it includes, and excludes no others.
fn only_includes_more(before: &Value, after: &Value) -> bool {
    let is_wider = |(old, new): (&Value, &Value)| {
        let [was, is] = [old, new].map(|source| alternatives(text(source, "/directory/include")));
        let kept = ["/path", "/directory/exclude", "/helm/skipCrds"];
        was.is_subset(&is) && kept.iter().all(|field| old.pointer(field) == new.pointer(field))
    };
    sources(before).count() == sources(after).count()
        && sources(before).zip(sources(after)).all(is_wider)
}

/// `a` and `b` for the pattern `{a,b}`. No pattern matches all files.
fn alternatives(pattern: &str) -> BTreeSet<&str> {
    let listed = pattern.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    match listed.filter(|listed| !listed.contains(['{', '['])) {
        Some(listed) => listed.split(',').collect(),
        None if pattern.is_empty() => BTreeSet::from(["*"]),
        None => BTreeSet::from([pattern]),
    }
}

/// Whether the roles of an AppProject keep their groups and denials, and gain nothing but denials.
fn only_denies_more(before: &Value, after: &Value) -> bool {
    let is_denial = |line: &&str| line.rsplit(',').next().is_some_and(|last| last.trim() == "deny");
    let [old_roles, new_roles] = [before, after].map(|project| list(project, "/spec/roles"));
    old_roles.len() == new_roles.len()
        && old_roles.iter().zip(new_roles).all(|(old, new)| {
            let [was, is] = [old, new].map(|role| BTreeSet::from_iter(strings(role, "/policies")));
            ["name", "groups"].iter().all(|field| old.get(field) == new.get(field))
                && is.difference(&was).all(is_denial)
                && !was.difference(&is).any(is_denial)
        })
}

/// Whether wildcards in the old lists of an AppProject cover its new entries.
fn admitted_these_kinds(before: &Value, after: &Value) -> bool {
    let covers = |old: &Value, new: &Value| {
        ["/group", "/kind"].iter().all(|field| glob(text(old, field), text(new, field)))
            && old.get("name").is_none_or(|name| Some(name) == new.get("name"))
    };
    let lists = ["/spec/clusterResourceWhitelist", "/spec/namespaceResourceWhitelist"];
    let others = [
        "/spec/sourceNamespaces",
        "/spec/clusterResourceBlacklist",
        "/spec/namespaceResourceBlacklist",
    ];
    // Without this list, every kind of a namespace is admitted.
    let [was_limited, is_limited] =
        [before, after].map(|side| !list(side, "/spec/namespaceResourceWhitelist").is_empty());
    (is_limited || !was_limited)
        && others.iter().all(|at| before.pointer(at) == after.pointer(at))
        && lists.iter().all(|at| {
            list(after, at).iter().all(|new| list(before, at).iter().any(|old| covers(old, new)))
        })
}

/// Whether each filter of a backup schedule that changes becomes `*`.
fn only_includes_everything(before: &Value, after: &Value) -> bool {
    let fields = [before, after].into_iter().flat_map(|side| members(side, "/spec/template"));
    let mut filters =
        fields.filter(|(field, _)| field.starts_with("included") || field.contains("Selector"));
    filters.all(|(field, _)| {
        let at = format!("/spec/template/{field}");
        before.pointer(&at) == after.pointer(&at) || strings(after, &at).eq(["*"])
    })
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

/// Whether a first template has each key that an ExternalSecret wrote. `dataFrom` has keys that nothing lists.
fn template_keeps_keys(before: &Value, after: &Value) -> bool {
    let has_other_keys =
        ["/spec/dataFrom", "/spec/target/template/data", "/spec/target/template/templateFrom"]
            .iter()
            .any(|field| before.pointer(field).is_some());
    let kept =
        BTreeSet::from_iter(members(after, "/spec/target/template/data").map(|(key, _)| key));
    !has_other_keys
        && list(before, "/spec/data").iter().all(|entry| kept.contains(text(entry, "/secretKey")))
}

/// If a template replaces the fetched keys, they are only its inputs. Other rules judge the template's own keys.
fn only_drops_unused_inputs(before: &Value, after: &Value) -> bool {
    let is_replaced = |side: &Value| {
        members(side, "/spec/target/template/data").next().is_some()
            && text(side, "/spec/target/template/mergePolicy") != "Merge"
            && side.pointer("/spec/target/template/templateFrom").is_none()
    };
    let [old, new] = [before, after].map(|side| {
        BTreeSet::from_iter(list(side, "/spec/data").iter().map(|entry| text(entry, "/secretKey")))
    });
    let template = after.pointer("/spec/target/template").unwrap_or(&Value::Null);
    is_replaced(before)
        && is_replaced(after)
        && !has_text(template, &reads_all_inputs)
        && old.difference(&new).all(|input| !has_text(template, &|text| text.contains(input)))
}

/// In a Go template, `.` or `$` alone stands for all inputs, as in `{{ toJson . }}`.
fn reads_all_inputs(template: &str) -> bool {
    let mut words = template.split(|c: char| c.is_whitespace() || "{}()|".contains(c));
    words.any(|word| matches!(word, "." | "$"))
}

fn only_widens_selector(before: &Value, after: &Value) -> bool {
    let selectors = after.pointer("/spec/selector").zip(before.pointer("/spec/selector"));
    selectors.is_some_and(|(new, old)| selector_covers(new, old)) && keeps_scope(before, after)
}

fn only_respells_url(before: &Value, after: &Value) -> bool {
    let [old, new] = [before, after]
        .map(|side| text(side, "/spec/url").trim_end_matches('/').trim_end_matches(".git"));
    // For charts, another protocol means another kind of server. Flux refuses `user@host:path`.
    let is_same_in_git = text(after, "/kind") == "GitRepository"
        && new.contains("://")
        && is_surely_same_repository(old, new);
    !old.is_empty()
        && (old.eq_ignore_ascii_case(new) || is_same_in_git)
        && before.pointer("/spec/ref") == after.pointer("/spec/ref")
}

/// Whether each source of an Application reads the repository and the revision that it did.
fn keeps_repositories(before: &Value, after: &Value) -> bool {
    sources(before).count() == sources(after).count()
        && sources(before).zip(sources(after)).all(|(old, new)| {
            is_surely_same_repository(text(old, "/repoURL"), text(new, "/repoURL"))
                && old.get("targetRevision") == new.get("targetRevision")
        })
}

/// Whether each solver of an issuer has a successor for the same names. Only DNS can prove a wildcard.
fn only_replaces_solvers(before: &Value, after: &Value) -> bool {
    let has = |solver: &Value, challenge: &str| members(solver, challenge).next().is_some();
    list(before, "/spec/acme/solvers").iter().all(|old| {
        list(after, "/spec/acme/solvers").iter().any(|new| {
            new.get("selector") == old.get("selector")
                && (has(new, "/dns01") || (has(new, "/http01") && !has(old, "/dns01")))
        })
    })
}

/// Whether Kyverno's `Enforce` only moves from a policy into its rules.
fn enforced_these_rules(before: &Value, after: &Value) -> bool {
    let mut rules = list(after, "/spec/rules").to_vec();
    for check in rules.iter_mut().filter_map(|rule| rule.get_mut("validate")?.as_object_mut()) {
        check.remove("failureAction");
    }
    text(before, "/spec/validationFailureAction") == "Enforce"
        && list(before, "/spec/validationFailureActionOverrides").is_empty()
        && rules == list(before, "/spec/rules")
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

/// A plugin may take backups too.
fn is_cluster_without_backups(object: &Value) -> bool {
    text(object, "/kind") == "Cluster"
        && object.pointer("/spec/backup").is_none()
        && list(object, "/spec/plugins").is_empty()
}

fn only_drops_empty_values(before: &Value, after: &Value) -> bool {
    let [old, new] = [before, after].map(|side| list(side, "/spec/valuesFrom"));
    let mut values = before.pointer("/spec/values").into_iter().flat_map(scalars);
    !old.is_empty() && old == new && values.all(|value| value == "")
}

/// Source: Longhorn documentation, "Recurring Snapshots and Backups".
fn only_frees_space(job: &Value) -> bool {
    matches!(text(job, "/spec/task"), "filesystem-trim" | "snapshot-cleanup")
}

//! Logs of containers that are failing or named in the question, with duplicate lines counted.

use std::collections::BTreeMap;

use countersign_remote::kubernetes::{Cluster, LogRequest};
use countersign_target::evidence::log_groups::{LineGroup, LogGroups};
use countersign_target::evidence::{Fact, FactSet, Question, Source, Topic};

use super::ClusterSnapshot;

/// How many logs are read in total, and how many concurrently.
const MAX_LOGS: usize = 40;
const MAX_CONCURRENCY: usize = 4;
/// How many logs are read from pods with the same owner and problem.
const MAX_PODS_PER_PROBLEM: usize = 2;
/// Lines read from the end of each log.
const TAIL_LINES: u32 = 5_000;
/// Groups of lines reported per log.
const MAX_LINE_GROUPS: usize = 40;

pub(super) async fn add_facts(
    snapshot: &ClusterSnapshot,
    question: &Question,
    cluster: &Cluster,
    gathered: &mut FactSet,
) {
    let (chosen, more) = select_logs(snapshot, question);
    if more > 0 {
        let limit = "only the first pods with each problem are read";
        gathered.record_failure(format!("{more} more logs"), limit);
    }
    let answers = cluster
        .map_concurrently(
            chosen,
            MAX_CONCURRENCY,
            |cluster, (of, weight, is_asked_for)| async move {
                let mut groups = LogGroups::default();
                let read = cluster.log(&of, |piece| groups.add(piece, true)).await;
                (
                    of,
                    weight,
                    is_asked_for,
                    read.map(|is_complete| (groups.finish(true), is_complete)),
                )
            },
        )
        .await;
    for (of, weight, is_asked_for, read) in answers {
        let previous = if of.previous { "/previous" } else { "" };
        let id = format!("log/{}/{}/{}{previous}", of.namespace, of.pod, of.container);
        match read {
            Ok(((groups, lines), is_complete)) if lines > 0 || is_asked_for => {
                if !is_complete {
                    gathered.record_failure(format!("the end of {id}"), "the log is too large");
                }
                let fact = Fact::new(
                    Topic::Broken,
                    Source::Logs,
                    id,
                    summary(&groups, lines, of.previous),
                );
                let details = groups.iter().take(MAX_LINE_GROUPS).map(format_group).collect();
                gathered.facts.push(Fact {
                    weight,
                    is_asked_for,
                    details,
                    is_quoted: true,
                    ..fact
                });
            }
            Ok(_) => {}
            Err(failure) => gathered.record_failure(id, failure.to_string()),
        }
    }
}

/// Selects a few logs per owner and problem, worst first. Also returns how many exceed the limit.
fn select_logs(
    snapshot: &ClusterSnapshot,
    question: &Question,
) -> (Vec<(LogRequest, u8, bool)>, usize) {
    let mut each: BTreeMap<(&str, &(String, String), String), usize> = BTreeMap::new();
    let mut chosen: Vec<(LogRequest, u8, bool)> = Vec::new();
    for pod in &snapshot.pods {
        let asked = pod.is_asked_for(question);
        for container in &pod.containers {
            let fault = container.problem.clone().or_else(|| {
                (!pod.is_ready && !pod.is_finished && pod.problem.is_none())
                    .then(|| "not ready".to_owned())
            });
            let weight = match (&fault, pod.is_ready) {
                (Some(_), false) => 8,
                (Some(_), true) => 3,
                (None, _) if asked => 1,
                (None, _) => continue,
            };
            let key = (pod.namespace.as_str(), &pod.owner, format!("{} {fault:?}", container.name));
            let known = each.entry(key).or_default();
            *known += 1;
            if *known > MAX_PODS_PER_PROBLEM && !question.is_about("Pod", &pod.namespace, &pod.name)
            {
                continue;
            }
            let of = LogRequest {
                namespace: pod.namespace.clone(),
                pod: pod.name.clone(),
                container: container.name.clone(),
                previous: container.has_previous && !pod.is_ready,
                lines: TAIL_LINES,
            };
            if asked && container.has_previous {
                chosen.push((LogRequest { previous: !of.previous, ..of.clone() }, 1, asked));
            }
            chosen.push((of, weight, asked));
        }
    }
    chosen.sort_by_key(|(_, weight, asked)| (!*asked, 9 - *weight));
    let more = chosen.len().saturating_sub(MAX_LOGS);
    chosen.truncate(MAX_LOGS);
    (chosen, more)
}

fn summary(groups: &[LineGroup], lines: u64, previous: bool) -> String {
    let whose = if previous { "before its last restart, " } else { "" };
    let faults: u64 = groups.iter().filter(|group| group.is_error).map(|group| group.count).sum();
    let shown = groups.len().min(MAX_LINE_GROUPS);
    format!(
        "{whose}{lines} lines, {faults} of them errors; {shown} of {} different ones:",
        groups.len()
    )
}

/// `12 times, 15:00:00 to 15:04:10: connection refused`
fn format_group(group: &LineGroup) -> String {
    let LineGroup { count, first, last, text, is_error: _ } = group;
    match count {
        1 => format!("{first}: {text}"),
        _ => format!("{count} times, {first} to {last}: {text}"),
    }
}

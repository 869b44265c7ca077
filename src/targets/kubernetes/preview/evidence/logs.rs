//! Logs of containers that are failing or named in the question, with duplicate lines counted.

use std::collections::BTreeMap;

use super::Lists;
use crate::evidence::log_groups::{Group, LogGroups};
use crate::evidence::{Fact, Gathered, Question, Source, Topic};
use crate::targets::kubernetes::client::{Cluster, LogOf};

/// How many logs are read in total, and how many concurrently.
const MOST: usize = 40;
const WIDTH: usize = 4;
/// How many logs are read from pods with the same owner and problem.
const EACH: usize = 2;
/// Lines read from the end of each log.
const LINES: u32 = 5_000;
/// Groups of lines reported per log.
const GROUPS: usize = 40;

pub(super) async fn read(
    lists: &Lists,
    question: &Question,
    cluster: &Cluster,
    gathered: &mut Gathered,
) {
    let (chosen, more) = choose(lists, question);
    if more > 0 {
        let limit = "only the first pods with each problem are read";
        gathered.lacks(format!("{more} more logs"), limit);
    }
    let answers = cluster
        .side_by_side(chosen, WIDTH, |cluster, (of, weight, is_asked_for)| async move {
            let mut groups = LogGroups::default();
            let read = cluster.log(&of, |piece| groups.add(piece, true)).await;
            (of, weight, is_asked_for, read.map(|()| groups.finish(true)))
        })
        .await;
    for (of, weight, is_asked_for, read) in answers {
        let previous = if of.previous { "/previous" } else { "" };
        let id = format!("log/{}/{}/{}{previous}", of.namespace, of.pod, of.container);
        match read {
            Ok((groups, lines)) if lines > 0 => {
                let fact = Fact::new(
                    Topic::Broken,
                    Source::Logs,
                    id,
                    summary(&groups, lines, of.previous),
                );
                let details = groups.iter().take(GROUPS).map(line).collect();
                gathered.facts.push(Fact {
                    weight,
                    is_asked_for,
                    details,
                    is_quoted: true,
                    ..fact
                });
            }
            Ok(_) => {}
            Err(failure) => gathered.lacks(id, failure.to_string()),
        }
    }
}

/// Selects a few logs per owner and problem, worst first. Also returns how many exceed the limit.
fn choose(lists: &Lists, question: &Question) -> (Vec<(LogOf, u8, bool)>, usize) {
    let mut each: BTreeMap<(&str, &(String, String), String), usize> = BTreeMap::new();
    let mut chosen: Vec<(LogOf, u8, bool)> = Vec::new();
    for pod in &lists.pods {
        let asked = pod.is_asked_for(question);
        for container in &pod.containers {
            let fault = container.fault.clone().or_else(|| {
                (!pod.is_ready && !pod.is_finished && pod.fault.is_none())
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
            if *known > EACH {
                continue;
            }
            let of = LogOf {
                namespace: pod.namespace.clone(),
                pod: pod.name.clone(),
                container: container.name.clone(),
                previous: container.has_previous && !pod.is_ready,
                lines: LINES,
            };
            chosen.push((of, weight, asked));
        }
    }
    chosen.sort_by_key(|(_, weight, asked)| (!*asked, 9 - *weight));
    let more = chosen.len().saturating_sub(MOST);
    chosen.truncate(MOST);
    (chosen, more)
}

fn summary(groups: &[Group], lines: u64, previous: bool) -> String {
    let whose = if previous { "before its last restart, " } else { "" };
    let faults: u64 = groups.iter().filter(|group| group.is_fault).map(|group| group.count).sum();
    let shown = groups.len().min(GROUPS);
    format!(
        "{whose}{lines} lines, {faults} of them errors; {shown} of {} different ones:",
        groups.len()
    )
}

/// `12 times, 15:00:00 to 15:04:10: connection refused`
fn line(group: &Group) -> String {
    let Group { count, first, last, text, is_fault: _ } = group;
    match count {
        1 => format!("{first}: {text}"),
        _ => format!("{count} times, {first} to {last}: {text}"),
    }
}

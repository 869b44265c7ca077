//! Reads an edit of the configuration of CoreDNS, zone by zone.
//!
//! Source: Kubernetes documentation, "Customizing DNS Service".

use std::collections::BTreeMap;

use countersign_core::document::ids::Pointer;

use crate::objects::class::aliases::{OUTAGE, POSSIBLE};
use crate::objects::class::rule_context::Findings;

/// Plugins that decide neither which names resolve nor to what.
const PASSIVE_PLUGINS: [&str; 5] = ["cache", "errors", "loadbalance", "log", "reload"];

/// A plugin's name and arguments, followed by the words in its braces.
type Plugin<'a> = Vec<&'a str>;

/// The plugins of each server, by its zones.
type Servers<'a> = BTreeMap<Vec<&'a str>, Vec<Plugin<'a>>>;

pub(super) fn check(field: &Pointer, old: &str, new: &str, out: &mut Findings) {
    let Some(before) = parse(old) else { return };
    let Some(after) = parse(new) else {
        let says = "its braces no longer match, so CoreDNS cannot start";
        return out.add_at(field, OUTAGE, POSSIBLE, "config.corefile", says);
    };
    if let Some(says) = describe_loss(&before, &after) {
        out.add_at(field, OUTAGE, POSSIBLE, "config.corefile", says);
    } else if is_routine(&before, &after) {
        out.mark_examined(field.clone());
    }
}

/// `None` if the braces do not match.
fn parse(corefile: &str) -> Option<Servers<'_>> {
    let (mut servers, mut zones, mut depth) = (Servers::new(), Vec::new(), 0_usize);
    for line in corefile.lines() {
        let code = line.split('#').next().unwrap_or_default();
        let words: Vec<&str> =
            code.split_whitespace().filter(|word| !matches!(*word, "{" | "}")).collect();
        match depth {
            _ if words.is_empty() => {}
            0 => {
                zones = words.iter().map(|zone| zone.trim_end_matches(":53")).collect();
                servers.entry(zones.clone()).or_default();
            }
            1 => servers.get_mut(&zones)?.push(words),
            _ => servers.get_mut(&zones)?.last_mut()?.extend(words),
        }
        depth = (depth + code.matches('{').count()).checked_sub(code.matches('}').count())?;
    }
    (depth == 0).then_some(servers)
}

fn describe_loss(before: &Servers<'_>, after: &Servers<'_>) -> Option<&'static str> {
    for (zones, plugins) in before {
        // A server may gain zones, and a plugin zones or servers.
        let successors = after.iter().filter(|(own, _)| zones.iter().all(|one| own.contains(one)));
        let kept: Vec<&Plugin<'_>> = successors.flat_map(|(_, plugins)| plugins).collect();
        for plugin in plugins {
            let is_gone = !kept.iter().any(|other| other.first() == plugin.first());
            let is_kept = kept.iter().any(|other| targets(plugin).all(|one| other.contains(one)));
            match plugin.first().copied() {
                Some("kubernetes") if !is_kept => {
                    return Some("names of Services may no longer resolve");
                }
                Some("forward") if !is_kept => {
                    return Some(
                        "it asks other servers for outside names, and all such lookups fail if those do not answer or lead back to it",
                    );
                }
                Some("ready" | "health") if is_gone => {
                    return Some("CoreDNS no longer answers its probes");
                }
                _ => {}
            }
        }
    }
    let mut new_servers = after.iter().filter(|(zones, _)| !before.contains_key(*zones));
    let takes_cluster = new_servers.any(|(zones, plugins)| {
        zones.iter().any(|zone| zone.trim_end_matches('.').ends_with("cluster.local"))
            && !plugins.iter().any(|plugin| plugin.first() == Some(&"kubernetes"))
    });
    takes_cluster.then_some("a new server takes the names of Services, and does not know them")
}

/// The name of a plugin with its zones and servers, without options such as `ttl 30`.
fn targets<'p, 'a>(plugin: &'p Plugin<'a>) -> impl Iterator<Item = &'p &'a str> {
    let arguments = plugin.iter().skip(1).filter(|word| word.contains(['.', ':']));
    plugin.first().into_iter().chain(arguments)
}

/// Whether only passive plugins change, or a server is added that forwards a domain of its own.
fn is_routine(before: &Servers<'_>, after: &Servers<'_>) -> bool {
    fn active<'p, 'a>(plugins: &'p [Plugin<'a>]) -> impl Iterator<Item = &'p Plugin<'a>> {
        plugins.iter().filter(|one| one.first().is_none_or(|name| !PASSIVE_PLUGINS.contains(name)))
    }
    // A top-level domain such as `local` would take in the cluster's own names.
    let is_own_domain =
        |zone: &&str| zone.trim_matches('.').contains('.') && !zone.contains("arpa");
    before.keys().all(|zones| after.contains_key(zones))
        && after.iter().all(|(zones, plugins)| match before.get(zones) {
            Some(earlier) => active(earlier).eq(active(plugins)),
            None => {
                zones.iter().all(is_own_domain)
                    && active(plugins).all(|plugin| plugin.first() == Some(&"forward"))
            }
        })
}

//! `countersign evidence` on a cluster with many failing pods.

use crate::setup::Scene;
use crate::support::cluster::Cluster;
use crate::support::cluster::egress::Egress;
use crate::support::kubelet::{kubelet, pod};

/// Deployments of which each has a fifth of its pods failing. The logs of two pods of each are read.
const OWNERS: usize = 20;
/// Lines of each log, and bytes of each line.
const LINES: usize = 5_000;
const LINE: usize = 1_000;

/// Makes so many pods, and measures a question about them.
pub(crate) fn measure(cluster: &Cluster, scene: &Scene, count: usize) {
    let _egress = Egress::open(cluster);
    let line = |at: usize| {
        let text =
            format!("2026-12-18T15:00:00.000000000Z request {at} of user u{at} took {at} ms ");
        format!("{text:x<LINE$}\n")
    };
    let _kubelet = kubelet(cluster, (0..LINES).map(line).collect());
    for at in 0..count {
        let pod = pod(
            scene.target(),
            &format!("app{}", at % OWNERS),
            at,
            !(at / OWNERS).is_multiple_of(5),
        );
        cluster.write_to_etcd(&format!("pods/{}", scene.target()), &pod);
    }
    let used = scene.evidence();
    println!(
        "countersign evidence, {count} pods, {} MB of logs: {:.2} s, {:.2} s of processor time, {:.0} MB",
        2 * OWNERS * LINES * LINE / 1_000_000,
        used.wall.as_secs_f64(),
        used.cpu.as_secs_f64(),
        used.peak as f64 / 1e6
    );
}

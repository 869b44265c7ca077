//! An integer beyond 2^53 reaches the cluster with all its digits.

use serde_json::json;

use super::{drift, manifests, ship, web};
use crate::cli::kube_project::KubeProject;
use crate::support::cluster::client::path;

#[test]
fn integers_that_are_equal_as_floats_are_applied_and_undone_exactly() {
    let project = KubeProject::new();
    let (shop, mut deployment) = (&project.shop, web(&project, 1, &[]));
    let (place, field) = (path(&deployment), "terminationGracePeriodSeconds");
    let live = || project.admin().read(&place)["spec"]["template"]["spec"][field].clone();
    for (name, seconds) in [("one", (1_i64 << 53) + 1), ("two", 1 << 53)] {
        deployment["spec"]["template"]["spec"][field] = json!(seconds);
        ship(shop, name, &manifests(shop, &[deployment.clone()]));
        assert_eq!(live(), seconds);
        drift(shop, 0);
    }
    ship(shop, "back", &["--undo", "plans/two"]).prints("9007199254740992 -> 9007199254740993");
    assert_eq!(live(), (1_i64 << 53) + 1);
}

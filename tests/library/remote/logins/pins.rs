//! A cluster with a publicly trusted certificate is pinned by its address.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::Machine;
use crate::cli::kube_project::{KubeProject, applies};
use crate::support::cluster::authority::Authority;
use crate::support::cluster::cluster;

#[test]
fn only_the_pinned_address_with_a_trusted_certificate_is_the_cluster() {
    let (served, mut project, machine) = (cluster(), KubeProject::new(), Machine::new());
    let user = json!({"token": project.user.token()});
    let public = json!({"certificate-authority-data": null});
    machine.trust(served.ca_pem());
    machine.configure(&user, &public);
    machine.shop.run(&["init", "--context", "prod", "--namespace", project.name()]).exits(0);
    let pin = format!("ca = \"public:{}\"", served.address());
    assert!(machine.shop.text("shop/countersign.toml").contains(&pin));
    project.shop = machine.shop;
    let operations = json!([applies(&project.map("notice", &json!({"a": "b"})))]);
    project.approved(&operations);

    let leads_to = |cluster_patch| {
        let mut config = project.user.kubeconfig_value(served.server(), served.ca_pem());
        json_patch::merge(&mut config["clusters"][0]["cluster"], &public);
        json_patch::merge(&mut config["clusters"][0]["cluster"], &cluster_patch);
        project.shop.write("alice/.kube/config", config.to_string());
    };
    // A copy has the same uid, and a certificate that is as good.
    let copy = served.proxy();
    for elsewhere in [
        json!({"server": format!("https://{}", copy.address())}),
        json!({"server": format!("{}/clusters/copy", served.server())}),
        json!({"tls-server-name": "localhost"}),
    ] {
        leads_to(elsewhere);
        project.apply().exits(13).says(&["pinned to public:"]);
    }
    assert_eq!(copy.take_requests(), []);

    // An authority in the kubeconfig does not stand in for the system's.
    leads_to(json!({"certificate-authority-data": STANDARD.encode(served.ca_pem())}));
    project.shop.write("alice/roots/system.pem", Authority::new().pem());
    assert_ne!(project.apply().says(&["trusted authority"]).code, Some(0));
    project.shop.write("alice/roots/system.pem", served.ca_pem());
    project.apply().exits(0);
    assert_eq!(project.data("notice"), json!({"a": "b"}));
}

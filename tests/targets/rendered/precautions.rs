//! A restriction is an alarm only if something shows who suffers. It keeps its class either way.

use super::diff::{CLAIM, with_programs, without_project};
use super::nothing_invented::{WEB, review};

fn network_policy(spec: &str) -> String {
    format!(
        "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {{name: web, namespace: shop}}\nspec: {{podSelector: {{}}, {spec}}}\n"
    )
}

fn cilium_policy(spec: &str) -> String {
    format!(
        "apiVersion: cilium.io/v2\nkind: CiliumNetworkPolicy\nmetadata: {{name: web, namespace: shop}}\nspec: {{endpointSelector: {{}}, {spec}}}\n"
    )
}

const BINDING: &str = "apiVersion: admissionregistration.k8s.io/v1\nkind: ValidatingAdmissionPolicyBinding\n\
    metadata: {name: labels}\nspec: {policyName: labels, validationActions: [Deny]}\n";

#[test]
fn a_new_policy_is_an_alarm_only_if_it_blocks_every_client_or_dns() {
    for (policy, is_alarm) in [
        (network_policy("ingress: [{ports: [{port: 80}]}]"), false),
        (
            network_policy("policyTypes: [Egress], egress: [{ports: [{port: 53, protocol: UDP}]}]"),
            false,
        ),
        (network_policy("policyTypes: [Egress], egress: [{ports: [{port: 53}]}]"), true),
        (network_policy("ingress: [{ports: [{port: 80, protocol: UDP}]}]"), true),
        (network_policy("ingress: [{ports: [{port: 70, endPort: 90}]}]"), false),
        (network_policy("ingress: [{ports: [{port: 80}]}], egress: [{}]"), false),
        (network_policy("policyTypes: [Ingress]"), true),
        (network_policy("policyTypes: [Egress], egress: [{ports: [{port: 443}]}]"), true),
        (cilium_policy("ingress: [{fromEntities: [cluster]}]"), false),
        (cilium_policy("ingress: [{}]"), true),
        (cilium_policy("egress: [{toEntities: [world]}]"), true),
        (network_policy("ingress: [{ports: [{port: 8080}]}]"), true),
        (network_policy("policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}}]}]"), false),
        (cilium_policy("ingress: [{fromEndpoints: []}]"), true),
        (
            network_policy(
                "policyTypes: [Egress], egress: [{to: [{namespaceSelector: {}, podSelector: {matchLabels: {app: db}}}]}]",
            ),
            true,
        ),
        (
            cilium_policy(
                "ingress: [{fromEntities: [cluster]}], enableDefaultDeny: {egress: true}",
            ),
            true,
        ),
        (BINDING.to_owned(), false),
    ] {
        let web = WEB.replace("name: main,", "name: main, ports: [{containerPort: 80}],");
        let team = without_project(&[("app/web.yaml", &web), ("policy.txt", &policy)]);
        let text = review(&team, "cp policy.txt app/policy.yaml");
        assert_eq!(text.starts_with("OUTAGE (possible)"), is_alarm, "{text}");
        assert_eq!(text.contains("Check 1 restriction."), !is_alarm, "{text}");
        assert!(text.contains("   OUTAGE"), "{text}");
        assert_ne!(team.run(&with_programs("cs diff --fail-on outage")).0, 0);
    }
}

#[test]
fn a_policy_may_select_more_pods_but_not_lose_its_workload() {
    let policy = network_policy("ingress: [{ports: [{port: 80}]}]").replace(
        "podSelector: {}",
        "podSelector: {matchExpressions: [{key: app, operator: In, values: [web]}]}",
    );
    for (values, is_alarm) in [("web, job", false), ("wbe", true)] {
        let team = without_project(&[("app/web.yaml", WEB), ("app/policy.yaml", &policy)]);
        let text =
            review(&team, &format!("sed -i 's/values: .web./values: [{values}]/' app/policy.yaml"));
        assert_eq!(text.starts_with("EXPOSURE"), is_alarm, "{text}");
        assert_eq!(text.contains("Check 1 restriction."), !is_alarm, "{text}");
    }
}

#[test]
fn closed_ports_are_judged_by_all_policies_of_a_workload() {
    let web = WEB.replace("name: main,", "name: main, ports: [{containerPort: 80}],");
    let metrics = network_policy("ingress: [{ports: [{port: 9090}]}]");
    let http = metrics.replace("9090", "80").replace("name: web", "name: http");
    let team =
        without_project(&[("app/web.yaml", &web), ("both.txt", &format!("{metrics}---\n{http}"))]);
    let text = review(&team, "cp both.txt app/both.yaml");
    assert!(text.contains("Check 2 restrictions."), "{text}");

    let narrow = metrics.replace("podSelector: {}", "podSelector: {matchLabels: {app: db}}");
    let team = without_project(&[("app/web.yaml", &web), ("app/policy.yaml", &narrow)]);
    let text = review(&team, "sed -i 's/matchLabels: {app: db}//' app/policy.yaml");
    assert!(text.starts_with("OUTAGE (possible)"), "{text}");
    assert!(text.contains("ports of Deployment web"), "{text}");
}

#[test]
fn a_precaution_does_not_hide_a_new_power() {
    let policy = network_policy("ingress: [{ports: [{port: 80}]}]");
    let admin = "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRoleBinding\nmetadata: {name: all}\n\
        roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}\n\
        subjects: [{kind: Group, name: guests}]\n";
    let both = format!("{policy}---\n{admin}");
    let team = without_project(&[("app/web.yaml", WEB), ("both.txt", &both)]);
    let text = review(&team, "cp both.txt app/both.yaml");
    assert!(text.starts_with("ESCALATION"), "{text}");
}

#[test]
fn a_lost_key_is_an_alarm_only_if_a_pod_names_it() {
    let sealed = "apiVersion: bitnami.com/v1alpha1\nkind: SealedSecret\nmetadata: {name: db, namespace: shop}\n\
        spec:\n  encryptedData:\n    user: AgAA\n    role: AgAB\n";
    let external = "apiVersion: external-secrets.io/v1\nkind: ExternalSecret\nmetadata: {name: db, namespace: shop}\n\
        spec:\n  data:\n  - {secretKey: user, remoteRef: {key: a}}\n  - {secretKey: role, remoteRef: {key: b}}\n";
    let templated = format!("{sealed}  template: {{data: {{url: x}}}}\n");
    for writer in [sealed, external, &templated] {
        for (reads, is_alarm) in [
            ("envFrom: [{secretRef: {name: db}}]", false),
            ("envFrom: [{secretRef: {name: db}}], env: [{name: role, value: db}]", false),
            (
                "envFrom: [{secretRef: {name: db}}], args: ['$(role)'], ports: [{name: role, containerPort: 80}]",
                true,
            ),
            ("env: [{name: R, valueFrom: {secretKeyRef: {name: db, key: role}}}]", true),
        ] {
            let pod = format!(
                "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: web, namespace: shop}}\n\
                 spec: {{selector: {{matchLabels: {{app: web}}}}, template: {{metadata: {{labels: {{app: web}}}}, \
                 spec: {{containers: [{{name: web, image: 'web:1', {reads}}}]}}}}}}\n"
            );
            let team = without_project(&[("app/web.yaml", &pod), ("app/db.yaml", writer)]);
            let text = review(&team, "sed -i /role/d app/db.yaml");
            assert_eq!(text.starts_with("OUTAGE"), is_alarm || writer == templated, "{text}");
        }
    }
}

#[test]
fn a_claim_that_goes_with_its_users_keeps_no_pod_from_starting() {
    let storage = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data, namespace: shop}\n\
        spec: {volumeName: data, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";
    let volume = "apiVersion: v1\nkind: PersistentVolume\nmetadata: {name: data}\n\
        spec: {persistentVolumeReclaimPolicy: Retain, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], \
        nfs: {server: nfs, path: /data}}\n";
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: web, namespace: shop}\n\
        spec: {containers: [{name: web, image: 'web:1'}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}\n";
    for (edit, has_user) in [
        ("rm app/claim.yaml", true),
        (
            "sed -i 's/{name: data, n/{name: new, n/; s/claimName: data/claimName: new/' app/claim.yaml app/pod.yaml",
            true,
        ),
        ("rm app/claim.yaml app/pod.yaml", false),
    ] {
        let files =
            [("app/claim.yaml", storage), ("app/volume.yaml", volume), ("app/pod.yaml", pod)];
        let text = review(&without_project(&files), edit);
        assert_eq!(text.contains("cannot start again"), has_user, "{text}");
        assert_eq!(text.contains("its volume is kept"), !has_user, "{text}");
    }
}

#[test]
fn an_account_may_be_renamed_together_with_a_user_that_has_its_old_name() {
    let both = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: login, namespace: shop} # renamed\n---\n\
        apiVersion: secrets.hashicorp.com/v1beta1\nkind: VaultAuth\nmetadata: {name: login, namespace: shop}\n\
        spec: {kubernetes: {serviceAccount: login}} # user\n";
    for (lines, is_alarm) in [("renamed", true), ("renamed\\|user", false)] {
        let team = without_project(&[("app/vault.yaml", both)]);
        let text = review(&team, &format!("sed -i '/{lines}/s/login/reader/' app/vault.yaml"));
        assert_eq!(text.starts_with("OUTAGE"), is_alarm, "{text}");
    }
}

#[test]
fn a_higher_quota_removes_no_guard() {
    let quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: all, namespace: shop}\n\
        spec: {hard: {pods: '24', secrets: '9'}}\n";
    for (edit, is_alarm) in [("s/24/26/", false), ("s/24/26/; s/, secrets: .9.//", true)] {
        let team = without_project(&[("app/quota.yaml", quota)]);
        let text = review(&team, &format!("sed -i '{edit}' app/quota.yaml"));
        assert_eq!(text.starts_with("GUARD-REMOVED"), is_alarm, "{text}");
    }
}

#[test]
fn a_deleted_namespace_surely_loses_data_only_with_a_claim() {
    let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";
    for (content, start) in [(WEB, "DATA-LOSS (possible)"), (CLAIM, "DATA-LOSS:")] {
        let team = without_project(&[("app/namespace.yaml", namespace), ("app/in.yaml", content)]);
        let text = review(&team, "rm app/namespace.yaml");
        assert!(text.starts_with(start), "{text}");
    }
}

#[test]
fn a_quota_for_a_further_resource_is_an_alarm_only_if_the_workloads_do_not_fit() {
    let quota = "apiVersion: v1\nkind: ResourceQuota\nmetadata: {name: all, namespace: shop}\n\
        spec: {hard: {secrets: '9', memory: 9Gi}}\n";
    for (limit, is_alarm) in [
        ("requests.example.org\\/gpu: 4", false),
        ("requests.example.org\\/gpu: 0", true),
        ("requests.memory: 1Gi", true),
        ("limits.cpu: 9", true),
    ] {
        let team = without_project(&[("app/quota.yaml", quota), ("app/web.yaml", WEB)]);
        let text = review(&team, &format!("sed -i 's/secrets/{limit}, secrets/' app/quota.yaml"));
        assert_eq!(text.starts_with("OUTAGE"), is_alarm, "{text}");
    }
}

#[test]
fn a_policy_of_cilium_for_more_pods_counts_like_a_new_one() {
    let selector =
        "endpointSelector: {matchExpressions: [{key: app, operator: In, values: [web]}]}";
    let allowing = "ingress: [{fromEntities: [cluster]}]";
    for (rules, values, is_alarm) in [
        (allowing, "web, shop", false),
        (allowing, "shop", true),
        ("ingress: [{}]", "web, shop", true),
        (&format!("{allowing}, ingressDeny: [{{fromEntities: [host]}}]"), "web, shop", true),
    ] {
        let policy = cilium_policy(rules).replace("endpointSelector: {}", selector);
        let team = without_project(&[("app/web.yaml", WEB), ("app/policy.yaml", &policy)]);
        let text = review(&team, &format!("sed -i 's/\\[web/[{values}/' app/policy.yaml"));
        assert_eq!(text.starts_with("OUTAGE"), is_alarm, "{text}");
        assert!(text.contains("   OUTAGE"), "{text}");
        let text = review(&team, "sed s/web/shop/g app/web.yaml > app/shop.yaml");
        assert_eq!(text.contains("now also applies to new workloads"), values != "shop", "{text}");
        assert_eq!(text.contains("OUTAGE"), values == "shop", "{text}");
    }
}

//! An edit of a release is told once.

use serde_json::{Value, json};

use super::whole_change::{text_of, update};

#[test]
fn a_value_is_left_out_only_if_a_rendered_field_has_that_very_edit() {
    let release = |values: Value| json!({"spec": {"values": values}});
    let workload = |spec: Value| json!({"metadata": {"labels": {"app.kubernetes.io/instance": "reader", "heritage": "Helm"}}, "spec": spec});
    let review = |old: Value, new: Value| {
        text_of(&[
            update(
                "apps/Deployment/shop/reader",
                workload(
                    json!({"replicas": 1, "jobs": {"enabled": true, "replicas": 1}, "env": [{"name": "A", "value": "a"}]}),
                ),
                workload(
                    json!({"replicas": 2, "jobs": {"enabled": false, "replicas": 2}, "env": [{"name": "A", "value": "a"}, {"name": "B", "value": "5"}]}),
                ),
            ),
            update("helm.toolkit.fluxcd.io/HelmRelease/shop/reader", release(old), release(new)),
        ])
    };
    let text = review(
        json!({"replicas": 1, "env": {"A": "a"}}),
        json!({"replicas": 2, "env": {"A": "a", "B": 5}}),
    );
    assert!(!text.contains("values."), "{text}");
    let text = review(json!({"workers": 1}), json!({"workers": 2}));
    assert!(text.contains("values.workers"), "{text}");
    let text = review(json!({"auth": {"enabled": true}}), json!({"auth": {"enabled": false}}));
    assert!(text.contains("values.auth.enabled"), "{text}");
    // The chart ignores one of them.
    let both = |count: u32| json!({"replicas": count, "web": {"replicas": count}});
    let text = review(both(1), both(2));
    assert!(text.contains("values.replicas") && text.contains("values.web.replicas"), "{text}");
}

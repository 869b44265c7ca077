//! The sample project, with the same manifests that the tests use.

/// The path under `manifests/` and the contents of each file.
pub(super) const MANIFESTS: [(&str, &str); 19] = [
    ("_cluster/crd-coupons.yaml", include_str!("../../../fixtures/shop/_cluster/crd-coupons.yaml")),
    (
        "_cluster/namespace-shop.yaml",
        include_str!("../../../fixtures/shop/_cluster/namespace-shop.yaml"),
    ),
    (
        "_cluster/priorityclass-high.yaml",
        include_str!("../../../fixtures/shop/_cluster/priorityclass-high.yaml"),
    ),
    ("_cluster/rbac.yaml", include_str!("../../../fixtures/shop/_cluster/rbac.yaml")),
    (
        "_cluster/storageclass-fast.yaml",
        include_str!("../../../fixtures/shop/_cluster/storageclass-fast.yaml"),
    ),
    ("kustomization.yaml", include_str!("../../../fixtures/shop/kustomization.yaml")),
    ("shop/api.yaml", include_str!("../../../fixtures/shop/shop/api.yaml")),
    ("shop/cache.yaml", include_str!("../../../fixtures/shop/shop/cache.yaml")),
    ("shop/config.yaml", include_str!("../../../fixtures/shop/shop/config.yaml")),
    ("shop/coupon-spring.yaml", include_str!("../../../fixtures/shop/shop/coupon-spring.yaml")),
    ("shop/db.yaml", include_str!("../../../fixtures/shop/shop/db.yaml")),
    ("shop/ingress.yaml", include_str!("../../../fixtures/shop/shop/ingress.yaml")),
    ("shop/limits.json", include_str!("../../../fixtures/shop/shop/limits.json")),
    (
        "shop/networkpolicy-default.yaml",
        include_str!("../../../fixtures/shop/shop/networkpolicy-default.yaml"),
    ),
    ("shop/rbac.yaml", include_str!("../../../fixtures/shop/shop/rbac.yaml")),
    ("shop/report.yaml", include_str!("../../../fixtures/shop/shop/report.yaml")),
    ("shop/serviceaccounts.yaml", include_str!("../../../fixtures/shop/shop/serviceaccounts.yaml")),
    ("shop/web.yaml", include_str!("../../../fixtures/shop/shop/web.yaml")),
    ("shop/worker.yaml", include_str!("../../../fixtures/shop/shop/worker.yaml")),
];

/// What a model might answer to "the archive is full, and the database is short of memory".
pub(super) const FIRST_ANSWER: &str = r#"{"summary": "Move the archive to a larger claim, and give db more memory.", "edits": [
  {"path": "manifests/shop/report.yaml", "old": " name: report-archive", "new": " name: archive"},
  {"path": "manifests/shop/report.yaml", "old": "claimName: report-archive", "new": "claimName: archive"},
  {"path": "manifests/shop/report.yaml", "old": "storage: 20Gi", "new": "storage: 50Gi"},
  {"path": "manifests/shop/db.yaml", "old": "memory: 512Mi", "new": "memory: 1Gi"}]}
"#;

/// Its answer after it is told to keep the data.
pub(super) const SECOND_ANSWER: &str = r#"{"summary": "Grow the existing claim, and give db more memory.", "edits": [
  {"path": "manifests/shop/report.yaml", "old": "storage: 20Gi", "new": "storage: 50Gi"},
  {"path": "manifests/shop/db.yaml", "old": "memory: 512Mi", "new": "memory: 1Gi"}]}
"#;

/// Invented prices, for the cost in a review.
pub(super) const PRICES: &str =
    "settings: {prices: {currency: USD, cpu_core: 24, memory_gib: 3, storage_gib: {fast: 0.17}}}\n";

/// A manifest of the demo. Its database has a size, so that a change of that has a price.
pub(super) fn with_sizes(manifest: &str) -> String {
    let sized = "postgres:17.2\n          resources: {requests: {cpu: 250m, memory: 512Mi}, limits: {memory: 2Gi}}\n";
    manifest.replace("postgres:17.2\n", sized)
}

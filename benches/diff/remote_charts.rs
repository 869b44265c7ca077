//! One chart update among releases whose charts come from a server on loopback.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use super::{RUNS, Repository, report};

const TEMPLATE: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ .Release.Name }}}
spec:
  replicas: 2
  selector: {matchLabels: {app: {{ .Release.Name }}}}
  template:
    metadata: {labels: {app: {{ .Release.Name }}}}
    spec: {containers: [{name: web, image: 'registry.example/web:{{ .Chart.Version }}'}]}
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}}
spec: {selector: {app: {{ .Release.Name }}}, ports: [{port: 80}]}
";

/// The releases share this many charts.
const CHARTS: usize = 25;

pub(crate) fn among_releases() {
    let few = measure(50, 10);
    let many = measure(500, 100);
    println!("500 releases / 50 releases: {:.1}", many / few);
    // The worst case: every release is a neighbor of the edited one.
    measure(50, 1);
}

/// Returns the seconds of processor time that `diff` takes.
fn measure(releases: usize, namespaces: usize) -> f64 {
    let repository = Repository::new();
    for chart in 0..CHARTS {
        publish(&repository, chart, "1.0.0");
    }
    publish(&repository, 17, "1.0.1");
    repository.shell("helm repo index ../site");
    let server = Server::start(&repository);
    repository.write(
        "cluster/source.yaml",
        &format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository
metadata: {{name: charts, namespace: shop}}\nspec: {{interval: 1h, url: '{}'}}\n",
            server.url
        ),
    );
    for number in 0..releases {
        write_release(&repository, number, namespaces, "1.0.0");
    }
    repository.commit();
    // Only a project may allow a server without TLS.
    repository.shell("ssh-keygen -q -t ed25519 -N '' -f ../carol");
    repository.stage().run(&["init", "--gitops", "--person", "carol", "--key", "../carol.pub"]);
    repository.commit();
    write_release(&repository, 17, namespaces, "1.0.1");
    repository.commit();

    println!("One chart update among {releases} releases in {namespaces} namespaces:");
    let ours = repository.diff(&["HEAD", "--download"], "web: 1.0.0 -> 1.0.1", RUNS);
    report("diff", ours);
    let both_sides = "for chart in ../site/chart-17-*; do helm template app-17 $chart; done";
    report("helm, both sides", repository.shell(both_sides));
    ours.cpu.as_secs_f64()
}

fn publish(repository: &Repository, chart: usize, version: &str) {
    let metadata = format!("apiVersion: v2\nname: chart-{chart}\nversion: {version}\n");
    repository.write("../chart/Chart.yaml", &metadata);
    repository.write("../chart/templates/all.yaml", TEMPLATE);
    repository.shell(&format!(
        "mkdir -p ../site && tar -C .. -czf ../site/chart-{chart}-{version}.tgz chart"
    ));
}

fn write_release(repository: &Repository, number: usize, namespaces: usize, version: &str) {
    let chart = number % CHARTS;
    let team = number % namespaces;
    repository.write(
        &format!("cluster/app-{number}.yaml"),
        &format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease
metadata: {{name: app-{number}, namespace: team-{team}}}
spec:
  interval: 1h
  chart: {{spec: {{chart: chart-{chart}, version: {version}, sourceRef: {{kind: HelmRepository, name: charts, namespace: shop}}}}}}\n"
        ),
    );
}

/// Serves the directory `site` until it is dropped.
struct Server {
    process: Child,
    url: String,
}

impl Server {
    fn start(repository: &Repository) -> Self {
        let mut process = Command::new("python3")
            .args(["-u", "-m", "http.server", "0", "--bind", "127.0.0.1"])
            .current_dir(repository.root.path().join("site"))
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .expect("Python starts");
        let mut greeting = String::new();
        let output = process.stdout.as_mut().expect("its output is piped");
        BufReader::new(output).read_line(&mut greeting).expect("it says where it listens");
        let url = greeting.split(['(', ')']).nth(1).expect("its URL is in brackets").to_owned();
        Self { process, url }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ended = self.process.kill().and_then(|()| self.process.wait());
    }
}

use countersign_gate::request::{Coverage, Findings, Mergeable};

fn mergeable(coverage: &Coverage) -> Mergeable<'_> {
    Mergeable { coverage }
}

fn findings(other: Findings) -> Findings {
    Findings { has_refused_plan: false, ..other }
}

fn main() {}

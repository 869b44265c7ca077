use countersign_gate::request::{Coverage, Findings, Mergeable};

fn mergeable<'j>(coverage: &'j Coverage, other: Mergeable<'j>) -> Mergeable<'j> {
    Mergeable { coverage, ..other }
}

fn findings(other: Findings) -> Findings {
    Findings { has_refused_plan: false, ..other }
}

fn main() {}

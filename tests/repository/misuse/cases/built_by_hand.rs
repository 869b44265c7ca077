use countersign_gate::Authorized;
use countersign_ledger::{Recorded, Spent};
use countersign_core::trust::Verified;

fn authorized(other: Authorized) -> Authorized {
    Authorized { ..other }
}

fn recorded() -> Recorded {
    Recorded { item: "web.yaml".to_owned(), before: None, after: None }
}

fn spent(other: Spent) -> Spent {
    Spent { ..other }
}

fn verified(other: Verified) -> Verified {
    Verified { payload: Vec::new(), ..other }
}

fn main() {}

use countersign_gate::Authorized;
use countersign_ledger::{Recorded, Spent};

fn copy(authorized: Authorized, spent: Spent, recorded: Recorded) {
    authorized.clone();
    spent.clone();
    recorded.clone();
}

fn main() {}

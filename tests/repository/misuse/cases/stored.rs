use countersign_gate::Authorized;
use countersign_ledger::Spent;

trait Stored {
    fn store(&self) {}
}

impl<T: serde::Serialize> Stored for T {}

fn store(authorized: Authorized, spent: Spent) {
    authorized.store();
    spent.store();
}

// What can be stored gives no error.
fn store_digest(digest: countersign_core::document::ids::Digest) {
    digest.store();
}

fn main() {}

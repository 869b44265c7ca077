use countersign_project::files::Folder;
use countersign_ledger::Recorded;
use countersign_remote::kubernetes::ObjectRequest;
use countersign_manifest::document::effect::FileChange;

fn file(recorded: Recorded, change: &FileChange, root: &Folder) {
    let _ = countersign_directory::execute::write(recorded, change, root);
    let _ = countersign_directory::execute::write(recorded, change, root);
}

fn object(recorded: Recorded, call: ObjectRequest) {
    let _ = countersign_kubernetes::execute::RecordedWrite::of(recorded, call.clone());
    let _ = countersign_kubernetes::execute::RecordedWrite::of(recorded, call);
}

fn main() {}

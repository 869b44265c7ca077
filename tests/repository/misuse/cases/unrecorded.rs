use countersign_project::files::Folder;
use countersign_remote::kubernetes::ObjectRequest;
use countersign_manifest::document::effect::FileChange;

fn write(change: &FileChange, root: &Folder, call: ObjectRequest) {
    let _ = countersign_directory::execute::write((), change, root);
    let _ = countersign_kubernetes::execute::RecordedWrite::of((), call);
    let _ = countersign_cloudformation::execute::Order::execute((), "arn", None);
    let _ = countersign_opentofu::execute::Order::apply(());
}

fn main() {}

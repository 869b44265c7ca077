//! Rules for claims, volumes and snapshots: whether deleting them destroys data.

use countersign_manifest::document::effect::{Flag, Known};
use countersign_manifest::subset::quantity_in_nanos;

use crate::objects::class::aliases::{
    CERTAIN, DATA_LOSS, DISRUPTIVE, MUTATING, OUTAGE, POSSIBLE, UNKNOWN,
};
use crate::objects::class::change_kind::ChangeKind;
use crate::objects::class::rule_context::{Findings, RuleContext};
use crate::objects::facts::edge_types;
use crate::objects::object_fields::text;

pub(super) fn evaluate(context: &RuleContext<'_>, out: &mut Findings) {
    let gone = context.verb.deletes();
    match (context.group(), context.kind()) {
        ("", "PersistentVolumeClaim") if gone => check_claim_deletion(context, out),
        ("", "PersistentVolumeClaim") if only_respells_size(context) => {
            out.withdraw(&["persistentvolumeclaim.grown"], &[Flag::Irreversible]);
            out.add(MUTATING, CERTAIN, "claim.same-size", "is the same size in another unit");
        }
        ("", "PersistentVolume") if gone => check_volume_deletion(context, out),
        ("", "Node") if gone && context.incoming(edge_types::PINNED).any(|edge| edge.before) => {
            out.add(
                DATA_LOSS,
                POSSIBLE,
                "node.local-volume",
                "the data of a local volume on this node is lost",
            );
        }
        ("storage.k8s.io", "StorageClass")
            if context.verb == ChangeKind::Replace || context.verb == ChangeKind::Update =>
        {
            let kept = |object| text(object, "/reclaimPolicy") == "Retain";
            if kept(context.before()) && !kept(context.after()) {
                out.flag(
                    Flag::GuardRemoved,
                    "storageclass.reclaim",
                    "deleting a new claim of this class deletes its data",
                );
            }
        }
        ("snapshot.storage.k8s.io", "VolumeSnapshotContent") if gone => {
            check_snapshot_deletion(text(context.before(), "/spec/deletionPolicy"), out);
        }
        ("snapshot.storage.k8s.io", "VolumeSnapshot") if gone => {
            let fact = context.volume(&context.case.id);
            check_snapshot_deletion(fact.map_or("", |fact| fact.reclaim.as_str()), out);
        }
        _ => {}
    }
}

fn only_respells_size(context: &RuleContext<'_>) -> bool {
    let [field] = context.changed() else { return false };
    let [old, new] = [field.before, field.after].map(|size| size.and_then(quantity_in_nanos));
    field.pointer.as_str() == "/spec/resources/requests/storage" && old.is_some() && old == new
}

fn check_claim_deletion(context: &RuleContext<'_>, out: &mut Findings) {
    let rule = "claim.volume";
    let Some(fact) = context.volume(&context.case.id) else {
        out.add(DATA_LOSS, UNKNOWN, rule, "its volume may be deleted");
        return;
    };
    let mut mounts = context.incoming(edge_types::CLAIM).peekable();
    // The volume stays bound to the old claim, so pods that move to a new one do not get it.
    let has_successor = context
        .plan()
        .creations(context.kind())
        .any(|new| new.id.namespace == context.case.id.namespace);
    let loses_all_users =
        mounts.peek().is_some() && mounts.all(|edge| !edge.after) && !has_successor;
    match (fact.bound, fact.reclaim.as_str(), fact.mounted) {
        (Known::No, _, _) => out.add(MUTATING, CERTAIN, rule, "holds no volume yet"),
        (Known::Unread, _, _) | (Known::Yes, "", _) => {
            out.add(DATA_LOSS, UNKNOWN, rule, "its volume may be deleted");
        }
        (Known::Yes, "Retain", Known::Yes) if loses_all_users => {
            let says = "the pods that mounted it stop doing so; its volume is kept, but no claim finds it again";
            out.add(DISRUPTIVE, POSSIBLE, rule, says);
            out.flag(Flag::Irreversible, rule, "");
            out.leave_to_people();
        }
        (Known::Yes, "Retain", Known::Yes) => {
            out.add(OUTAGE, POSSIBLE, rule, "pods that mount it cannot start again");
        }
        (Known::Yes, "Retain", Known::No) => {
            out.add(MUTATING, CERTAIN, rule, "its volume is kept, but no claim finds it again");
            out.flag(Flag::Irreversible, rule, "");
        }
        (Known::Yes, "Retain", Known::Unread) => {
            out.add(OUTAGE, UNKNOWN, rule, "pods that mount it cannot start again");
        }
        (Known::Yes, _, _) => out.add(DATA_LOSS, CERTAIN, rule, "its volume is deleted"),
    }
}

fn check_volume_deletion(context: &RuleContext<'_>, out: &mut Findings) {
    let before = context.before();
    let rule = "volume.deleted";
    let bound = !text(before, "/spec/claimRef/name").is_empty();
    let policy = text(before, "/spec/persistentVolumeReclaimPolicy");
    // The API server gives `Retain` to a manifest without a policy.
    let kept = policy == "Retain" || (policy.is_empty() && !context.has_server_preview());
    let says = if kept {
        "a claim that is bound to it loses access to the data, which stays on the storage"
    } else {
        "a claim that is bound to it may lose its data"
    };
    if kept && !context.has_server_preview() {
        // Git's history has the manifest, with which the data can be reached again.
        return out.add(OUTAGE, POSSIBLE, rule, says);
    }
    if context.verb == ChangeKind::Delete {
        out.flag(Flag::Irreversible, rule, "");
    }
    if bound {
        out.add(DATA_LOSS, POSSIBLE, rule, says);
    } else if !context.has_server_preview() {
        // The cluster sets `claimRef`, so a manifest may lack it even if the volume is bound.
        out.add(DATA_LOSS, UNKNOWN, rule, says);
    } else if !kept {
        out.add(DATA_LOSS, POSSIBLE, rule, "the data on it may be deleted");
    }
}

fn check_snapshot_deletion(policy: &str, out: &mut Findings) {
    let rule = "snapshot.deleted";
    match policy {
        "Retain" => out.add(MUTATING, CERTAIN, rule, "the data of the snapshot is kept"),
        "Delete" => out.add(DATA_LOSS, CERTAIN, rule, "the data of the snapshot is deleted"),
        _ => out.add(
            DATA_LOSS,
            UNKNOWN,
            rule,
            "the data of the snapshot may be deleted: its deletion policy is unknown",
        ),
    }
}

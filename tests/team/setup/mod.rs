//! A team sets a pipeline up and works with it. Each test is a function of the same name in a shell
//! script, because that is how people and runners use these commands.

use std::io;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::in_process::{Invocation, Streams};
use crate::support::programs::installed;

/// Runs a function as an ordinary user, with a network that has only loopback. Its servers end with it.
fn run(file: &str, function: &str) {
    let folder = tempfile::tempdir().unwrap();
    let (root, program) = (folder.path(), env!("CARGO_BIN_EXE_countersign"));
    std::fs::create_dir(root.join("bin")).unwrap();
    symlink(program, root.join("bin/countersign")).unwrap();
    std::fs::write(root.join("program"), format!("#!/bin/sh\nexec '{program}' \"$@\"\n")).unwrap();
    crate::support::git::make_executable(root.join("program"));
    let inherited = std::env::var_os("PATH").unwrap();
    let path = [root.join("bin"), installed("env/bin")];
    let path = path.into_iter().chain(std::env::split_paths(&inherited));
    let output = Command::new(installed("env/bin/bwrap"))
        .args(["--unshare-user", "--uid", "65534", "--gid", "65534", "--unshare-net"])
        .args(["--unshare-pid", "--die-with-parent", "--dev-bind", "/", "/", "--proc", "/proc"])
        .args(["bash", "-c", r#". "$TESTS/functions.sh"; . "$TESTS/$0.sh"; "$1""#, file, function])
        .current_dir(root)
        .env_clear()
        .env("PATH", std::env::join_paths(path).unwrap())
        .envs([("ROOT", root), ("HOME", root), ("TMPDIR", root)])
        .env("TESTS", Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/team/setup"))
        .env("TEST_PROGRAM", std::env::current_exe().unwrap())
        .env("RUST_TOOLS", Path::new(env!("CARGO")).parent().unwrap())
        .env("RENOVATE", std::env::var_os("RENOVATE").unwrap_or_default())
        .env("PYTHON", installed("venv/bin").join("python"))
        .env("LOCALSTACK_PYTHON", installed("localstack/bin").join("python"))
        .env("GITLAB_CI_LOCAL", installed("gitlab/node_modules/.bin/gitlab-ci-local"))
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let [out, err] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert!(output.status.success(), "{out}\n{err}");
}

#[test]
#[ignore = "`tests/run trials` starts it"]
fn trial_of_a_month_on_a_strict_gitea() {
    run("month", "a_month_takes_one_signature_for_each_approver_and_pull_request");
}

#[test]
#[ignore = "`tests/run trials` starts it"]
fn trial_of_merges_that_go_wrong_on_gitea() {
    run("setbacks", "every_target_ends_equal_to_main");
}

#[test]
#[ignore = "`with_clock` of functions.sh starts it"]
fn child_runs_with_another_clock() {
    let invocation = Invocation {
        directory: std::env::current_dir().unwrap(),
        environment: std::env::vars_os().collect(),
        arguments: std::env::var("ARGUMENTS").unwrap().lines().map(Into::into).collect(),
        seconds_ahead: std::env::var("SECONDS_AHEAD").unwrap().parse().unwrap(),
    };
    let streams =
        Streams { stdin: &mut io::empty(), stdout: &mut io::stderr(), stderr: &mut io::stderr() };
    std::process::exit(invocation.run(streams).number().into());
}

macro_rules! scripts {
    ($($file:ident: [$($function:ident,)+])+) => {$(
        mod $file {$(
            #[test]
            fn $function() {
                super::run(stringify!($file), stringify!($function));
            }
        )+}
    )+};
}

scripts! {
    approvals: [
        one_command_approves_a_request_and_leaves_the_clone_as_it_is,
        a_request_is_signed_under_the_rules_of_the_protected_branch,
        what_is_not_the_change_of_the_request_is_not_signed,
        the_owner_of_the_planner_approves_only_what_the_forge_says_others_wrote,
        a_signature_goes_on_top_of_other_signatures_only,
        an_emergency_is_signed_with_one_command_in_a_project_below_the_top,
        a_bot_keeps_its_branch_and_anybody_approves_it,
        an_expired_approval_takes_the_passed_check_away,
        people_learn_what_expires_and_which_keys_do_not_sign,
        status_skips_only_the_bytes_that_were_applied,
    ]
    credentials: [
        each_environment_is_applied_with_its_own_credentials,
        only_credentials_are_asked_for_as_secrets,
        the_jobs_of_gitlab_sign_in_and_have_the_pinned_versions,
        clusters_and_stacks_get_the_credentials_of_their_environment,
        a_step_with_guarded_credentials_runs_only_rules,
    ]
    files: [
        setting_up_again_changes_nothing_and_bad_input_changes_nothing,
        every_generated_file_passes_its_linters,
        git_trusts_the_checkout_in_a_container,
        runners_install_only_the_pinned_program,
        runners_build_a_pinned_commit_once,
        no_job_builds_once_people_have_pinned_a_build,
        other_names_than_origin_and_main_work,
        a_base_in_a_submodule_is_built,
        an_old_git_is_named_as_the_cause,
        the_doctor_names_each_fix,
    ]
    rollouts: [
        a_slow_rollout_holds_the_next_target_until_it_is_ready_as_signed,
        a_ready_rollout_names_the_later_merge_that_cannot_be_read,
        targets_with_one_source_each_get_its_manifests,
        no_other_target_takes_the_manifests_of_a_cluster,
        a_directory_signs_every_edit_that_it_shares_with_a_cluster,
        a_correction_of_a_rollout_lets_nothing_after_it_go_on,
        a_module_that_is_merged_without_a_plan_is_listed_until_it_has_one,
    ]
    follow_ups: [
        a_stale_module_gets_a_follow_up_that_people_sign,
        a_plan_that_waits_is_listed_with_what_it_waits_for,
        a_follow_up_counts_only_if_it_is_what_the_applier_has_left,
        a_new_output_and_its_first_use_are_one_pull_request,
        a_plan_that_is_denied_with_the_old_outputs_is_not_put_off,
        a_follow_up_keeps_up_with_the_protected_branch,
        what_passes_unsigned_is_listed_until_it_is_applied,
        a_follow_up_needs_a_known_author,
        a_follow_up_has_the_author_of_a_direct_push_that_it_carries,
        apply_refuses_a_follow_up_whose_merge_is_reverted,
        the_authors_of_all_that_a_follow_up_carries_cannot_sign_it,
        a_signature_after_the_merge_asks_the_applier_of_gitea_by_a_ref,
        a_signature_after_the_merge_retries_the_newest_job_of_gitlab,
        init_finds_the_backend_that_terragrunt_generates,
        each_plan_of_a_module_from_a_laptop_gets_a_new_name,
    ]
    giving_up: [a_begun_follow_up_is_given_up_with_its_ref,]
    stacks: [a_template_is_applied_only_as_the_source_of_a_stack,]
    forges: [
        a_team_works_on_a_real_gitea,
        gitea_plans_a_root_module_with_a_key_that_only_reads,
        gitea_names_the_pushers_that_no_job_has_seen,
        gitea_names_the_pull_request_of_a_merge_without_records,
        the_workflows_of_github_run,
        github_applies_waiting_merges_one_by_one,
        a_comment_needs_no_project_and_no_secret,
        a_comment_keeps_only_verified_downloads,
        the_workflows_plan_and_check_a_root_module,
        the_jobs_of_gitlab_run,
        gitlab_applies_merges_whose_jobs_never_ran,
        a_queue_sees_the_unapproved_request_ahead,
    ]
    gitlab: [
        our_job_is_added_only_if_the_pipelines_of_the_team_stay_the_same,
        the_full_set_up_stops_before_it_makes_a_project,
    ]
    hosts: [
        a_link_is_reached_by_the_transport_that_works_now,
        a_key_with_a_passphrase_approves_over_a_real_sshd,
        no_token_goes_to_a_host_that_only_a_link_names,
        a_redirect_that_gh_leaves_is_followed,
        glab_sends_the_requests_unless_a_variable_has_a_token_for_that_host,
        the_commits_of_the_set_up_and_of_the_jobs_follow_the_rules_of_the_host,
        the_sandbox_is_installed_where_it_can_be_and_stops_no_job,
        a_comment_has_only_the_change_of_its_request_and_of_its_newest_commit,
        edits_that_no_job_has_seen_belong_to_the_pushers_that_github_has_logged,
        gitlab_is_asked_who_opened_a_merge_request,
    ]
    protection: [
        github_is_checked_first_and_locked_last,
        gitlab_community_is_checked_first_and_locked_last,
        approvers_are_enrolled_only_with_confirmed_keys,
        a_mistyped_login_keeps_the_check_from_being_required,
        only_what_can_change_a_job_is_a_rule,
        the_audit_accepts_templates_in_a_plan_of_the_rules,
    ]
    publish: [
        argo_cd_deploys_only_what_was_approved,
        github_applies_from_the_published_repository,
        gitlab_applies_from_the_published_repository,
        merges_are_published_and_audited_before_and_after_they_are_recorded,
        a_rejection_holds_what_an_auto_approval_rule_would_publish,
        rules_stay_approved_wherever_their_records_are,
    ]
    refs: [
        a_ref_adds_no_plan_to_a_merge_and_its_damage_can_be_mended,
        an_approval_outlasts_a_rebase_and_its_ref,
        a_rejection_holds_until_its_signer_withdraws_it,
        two_people_who_sign_at_once_both_count,
        a_queue_finds_its_pull_requests_by_their_diffs,
        a_job_that_runs_again_has_the_newest_rules,
        a_job_for_an_older_commit_leaves_the_comment_and_the_plans,
        of_two_signed_duplicates_the_merged_commit_decides,
        a_merge_fetches_older_refs_only_if_no_new_one_has_it,
        one_command_approves_from_any_directory,
        whoever_retries_a_job_of_gitlab_is_no_author,
        an_expired_approval_ends_the_check_without_a_commit,
        an_emergency_is_reviewed_in_its_pull_request,
        a_project_switches_with_pull_requests_open,
        a_ref_cannot_hide_what_the_branch_has,
        a_later_entry_hides_no_recorded_push_from_the_audit,
        the_audit_finds_a_rollback_to_before_the_key,
        a_job_without_the_api_takes_a_rebased_pull_request_whole,
        a_reused_work_tree_makes_no_open_pull_request_merged,
        an_encrypted_manifest_is_signed_by_its_digest,
        only_what_is_dangerous_or_unknown_needs_a_signature,
        one_command_sets_up_signing_only_what_is_dangerous,
        no_decision_ends_without_a_word,
        github_must_review_what_nobody_signs,
        gitlab_must_review_what_nobody_signs,
    ]
    saved_plans: [
        the_workflow_of_the_manual_plans_in_the_request_and_applies_after_the_merge,
        a_saved_plan_has_the_decisions_of_its_ref_before_and_after_the_merge,
    ]
}

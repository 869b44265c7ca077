"""Runs a workflow of GitHub or Gitea with `act`, on this machine.

actions.py WORKFLOW EVENT EVENT_FILE COMMIT [NAME=FILE...] runs one of GitHub's, with these secrets."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

# Does what actions/checkout does with `fetch-depth: 0`. It also takes the place of actions whose steps are skipped.
CHECKOUT = """
name: checkout
description: A stand-in
inputs: {fetch-depth: {}, persist-credentials: {}, ssh-key: {}, token: {}, repository: {}, ref: {}}
runs:
  using: composite
  steps:
    - shell: bash
      env: {DEPTH: "${{ inputs.fetch-depth }}", REF: "${{ inputs.ref }}"}
      run: |
        test "$DEPTH" = 0
        git init --quiet
        git remote add origin "$REMOTE"
        git fetch --quiet origin '+refs/heads/*:refs/remotes/origin/*' "${REF:-$GITHUB_SHA}"
        git checkout --quiet --detach "${REF:+origin/}${REF:-$GITHUB_SHA}"
"""

# Act stops reading when a step fails, and now and then loses its last lines. So those are kept in a file.
STEP_SHELL = """#!/bin/sh
[ -z "$INSIDE_STEP" ] || exec '{bash}' "$@"
INSIDE_STEP=1 '{bash}' "$@" >'{home}/step.log' 2>&1 && exec cat '{home}/step.log'
status=$?
cat '{home}/step.log' >>'{home}/failed.log'
exit $status
"""


def act(workflow, name, event, variables, secrets):
    """Whether the workflow succeeded. What it prints goes to the standard output."""
    with tempfile.TemporaryDirectory(dir=os.environ["ROOT"]) as folder:
        home = Path(folder)
        for inner in ["checkout", "shell", "work"]:
            (home / inner).mkdir()
        (home / "checkout/action.yml").write_text(CHECKOUT)
        (home / "shell/bash").write_text(STEP_SHELL.format(bash=shutil.which("bash"), home=home))
        (home / "shell/bash").chmod(0o755)
        (home / "failed.log").touch()
        (home / "workflow.yml").write_text(workflow)
        (home / "event.json").write_text(json.dumps(event))
        command = ["act", name, "-W", "../workflow.yml", "-e", "../event.json", "-P", "ubuntu-latest=-self-hosted"]
        command += ["--no-cache-server", "--no-skip-checkout", "--action-offline-mode", "--container-daemon-socket", "-"]
        for word in workflow.split():
            if word.startswith(("actions/checkout@", "actions/create-github-app-token@")):
                # Act looks for an action on the job's own server.
                for place in [word, f"{variables.get('GITHUB_SERVER_URL')}/{word}"]:
                    command += ["--local-repository", f"{place}={home / 'checkout'}"]
        for option, values in [("--env", variables), ("--secret", {"GITHUB_TOKEN": "none"} | secrets)]:
            for key, value in values.items():
                command += [option, f"{key}={value}"]
        for pair in os.environ.get("REPOSITORY_VARIABLES", "").split():
            command += ["--var", pair]
        # A job has to install the program itself.
        path = os.pathsep.join([str(home / "shell"), os.environ["PATH"].split(os.pathsep, 1)[1]])
        environment = {"PATH": path, "HOME": folder, "ACT_DISABLE_VERSION_CHECK": "1", "DOCKER_HOST": f"unix://{folder}/none"}
        environment |= {"GIT_CONFIG_NOSYSTEM": "1", "CHECKPOINT_DISABLE": "1"}
        environment |= {key: value for key, value in os.environ.items() if key.startswith(("GH_", "GOGC", "SSL_", "CURL_"))}
        ended = subprocess.run(command, cwd=home / "work", env=environment, stdin=subprocess.DEVNULL, check=False)
        sys.stdout.buffer.write((home / "failed.log").read_bytes())
        return ended.returncode == 0


if __name__ == "__main__":
    file, kind, payload, commit, *pairs = sys.argv[1:]
    given = {pair.split("=")[0]: Path(pair.split("=")[1]).read_text() for pair in pairs}
    own = {"SHA_REF": commit, "GITHUB_REPOSITORY": "team/shop", "GITHUB_REF": "refs/heads/main", "REMOTE": os.environ["ROOT"] + "/remote.git"}
    own |= {key: value for key, value in os.environ.items() if key.startswith("ACTIONS_ID_TOKEN_")}
    own |= {"GITHUB_API_URL": os.environ.get("URL", "https://127.0.0.1") + "/api/v3"}
    own |= json.loads(os.environ.get("JOB_CONTEXT", "{}"))
    sys.exit(not act(Path(file).read_text(), kind, json.loads(Path(payload).read_text()), own, given))

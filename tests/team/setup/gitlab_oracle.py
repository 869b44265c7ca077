"""gitlab_oracle.py prints what including Countersign's job does to the pipelines of this checkout.

gitlab-ci-local merges the files and evaluates `rules`. It ignores `only` and `except`, and creates a
pipeline whatever `workflow:rules` says. So those rules are given to a job here, and the default
`only: [branches, tags]` is applied as in GitLab's `lib/gitlab/ci/config/entry/processable.rb`.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import yaml

OURS = "countersign"
PROBE = "workflow probe"
BRANCH = {"CI_COMMIT_REF_NAME": "topic", "CI_OPEN_MERGE_REQUESTS": "shop!1"}
PUSH = BRANCH | {"CI_PIPELINE_SOURCE": "push", "CI_COMMIT_BRANCH": "topic"}
MERGE_REQUEST = BRANCH | {
    "CI_PIPELINE_SOURCE": "merge_request_event",
    "CI_MERGE_REQUEST_ID": "1",
    "CI_MERGE_REQUEST_IID": "1",
    "CI_MERGE_REQUEST_SOURCE_BRANCH_NAME": "topic",
    "CI_MERGE_REQUEST_TARGET_BRANCH_NAME": "main",
}


def oracle(*arguments):
    command = [os.environ["GITLAB_CI_LOCAL"], "--file", "oracle.yml", *arguments]
    # Node would compile the same modules at each of many starts.
    environment = os.environ | {"NODE_COMPILE_CACHE": os.path.join(os.environ["ROOT"], "node-cache")}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr or done.stdout)
    return done.stdout


def write(jobs):
    files = [".gitlab-ci.yml", ".gitlab/countersign.yml"]
    Path("oracle.yml").write_text(json.dumps({"include": [{"local": file} for file in files]} | jobs))


def pipeline(config, variables):
    """The stage of each job that the event starts."""
    options = [f"--variable={name}={value}" for name, value in variables.items()]
    options += ["--variable=CI_DEFAULT_BRANCH=main", "--ignore-predefined-vars=" + ",".join([*variables, "CI_DEFAULT_BRANCH"])]
    if variables is MERGE_REQUEST:
        options.append("--unset-variable=CI_COMMIT_BRANCH")
    listed = oracle("--list-json", *options)
    jobs = {job["name"]: job["stage"] for job in json.loads(listed[listed.index("[\n") :]) if job["when"] != "never"}
    if jobs.pop(PROBE, None) is None:
        return {}
    if variables is MERGE_REQUEST and "rules" not in config.get("workflow", {}):
        jobs = {name: stage for name, stage in jobs.items() if "rules" in config[name.split(": [")[0]]}
    return jobs


def main():
    write({})
    config = yaml.safe_load(oracle("--preview"))
    rules = config.get("workflow", {}).get("rules", [{"when": "always"}])
    write({PROBE: {"script": ["true"], "stage": ".pre", "rules": rules}})
    request, push = pipeline(config, MERGE_REQUEST), pipeline(config, PUSH)
    Path("oracle.yml").unlink()

    stage = request.pop(OURS, None)
    stages = config["stages"]
    if stage is None:
        print("our job does not run")
    elif push and not request:
        print("these stop gating:", *sorted(push))
    elif later := [name for name in request if stages.index(request[name]) > stages.index(stage)]:
        print("these wait for ours:", *sorted(later))
    else:
        print("nothing changes")


main()

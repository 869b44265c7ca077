"""Stands in for the parts of the APIs of GitHub and GitLab that hold a repository's settings. It keeps
what is written, refuses what a plan or an edition lacks, and enforces nothing on Git. Prints its address.

settings.py github CERTIFICATE | settings.py gitlab

A PUT to /facts changes FACTS. The sources are named where they are used: paths of gitlabhq/gitlabhq and
github/docs, and in quotes the titles of GitHub's operations, which src/rest/data of the latter describes."""

import base64
import itertools
import json
import os
import re
import ssl
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

IDS = itertools.count(1)
REPOSITORIES = {}
# The settings of the repository that a request is about: team/shop, or team/shop-published.
LISTS = {}
PROJECT = {"permissions": {"admin": True}, "merge_method": "merge", "ci_pipeline_variables_minimum_override_role": "developer"}
FACTS = {
    # GitHub: a private repository on the free plan. GitLab: the Community Edition.
    "free": False,
    # GitHub: whether the organization allows deploy keys, and whether the user may read that.
    "deploy_keys": True,
    "owner": True,
    # GitLab: whether there are project access tokens.
    "tokens": True,
    # The job that has passed on a request: none, "check", or "comment" for that of `--comment-only`.
    "passed": None,
    "members": ["alice", "bob", "carol"],
    # The public keys of each login.
    "keys": {},
    "pull": {},
    # GitHub: whether the newest run is finished and less than 30 days old.
    "can_rerun": True,
    # GitLab: who has caused the newest pipeline.
    "pusher": None,
    # GitLab: the only commit whose pipeline has the job `merged`.
    "with_job": None,
    # GitHub: the pushes to each ref, newest first.
    "activity": {},
    # For each commit of a merged pull request, its number.
    "brought_by": {},
}
# On GitLab, the id of the user that a token belongs to.
TOKEN_USER = 900
# The answer with the status 204.
NO_CONTENT = ""


class RefusedError(Exception):
    """A status and a body."""


def matching(items, query, *names):
    """Those items that have the values which the query asks for under these names."""
    return [one for one in items if all(one[name] == query[name] for name in names if name in query)]


def collection(name, method, key, body, member="id"):
    """Lists, adds, reads, changes or deletes. None is the status 404."""
    items = LISTS.setdefault(name, [])
    if method == "POST":
        items.append({"id": next(IDS)} | body)
        return items[-1]
    if key is None:
        return items
    found = next((one for one in items if str(one[member]) == key), None)
    if found and method == "DELETE":
        items.remove(found)
    elif found:
        found |= body
    return found


def github_environment(method, name, body):
    if method == "PUT":
        # "Create or update an environment" does not say what becomes of settings that are not sent. Here they are lost.
        rules = [{"type": "wait_timer", "wait_timer": body["wait_timer"]}] if "wait_timer" in body else []
        others = [one for one in LISTS.get("environments", []) if one["name"] != name]
        LISTS["environments"] = [*others, {"name": name, "deployment_branch_policy": body.get("deployment_branch_policy"), "protection_rules": rules}]
    return collection("environments", "GET", name, {}, "name")


def github_branch_policies(method, name, body):
    """The operation "Create a deployment branch policy" answers 404 unless the environment has custom_branch_policies."""
    environment = github_environment("GET", name, {}) or {}
    if not (environment.get("deployment_branch_policy") or {}).get("custom_branch_policies"):
        return None
    found = collection(f"policies of {name}", method, None, body)
    return found if method == "POST" else {"total_count": len(found), "branch_policies": found}


def github(method, path, query, body):
    # data/reusables/gated-features/repo-rules.md
    if FACTS["free"] and path[:1] in (["rulesets"], ["rules"]):
        raise RefusedError(403, {"message": "Upgrade to GitHub Pro or make this repository public to enable this feature."})
    # restricting-deploy-keys-in-your-organization.md; "Create a deploy key" has the status and the form of the body.
    if not FACTS["deploy_keys"] and (method, path) == ("POST", ["keys"]):
        raise RefusedError(422, {"message": "Validation Failed", "errors": [{"code": "custom", "message": "Deploy keys are disabled for this repository"}]})
    match path:
        case []:
            return PROJECT
        case ["environments"]:
            return {"environments": LISTS.get("environments", [])}
        case ["environments", name]:
            return github_environment(method, name, body)
        case ["environments", name, "deployment-branch-policies"]:
            return github_branch_policies(method, name, body)
        case [*_, "secrets", "public-key"]:
            return {"key_id": "1", "key": base64.b64encode(bytes([9] * 32)).decode()}
        case [*place, "secrets", name] if method == "PUT":
            return collection("/".join(place), "POST", None, {"name": name})
        case [*place, "secrets", name]:
            return collection("/".join(place), method, name, {}, "name")
        case [*place, "secrets"]:
            return {"secrets": LISTS.get("/".join(place), [])}
        # "List repository variables"
        case ["actions", "variables"] if method == "GET":
            return {"variables": LISTS.get("variables", [])}
        case ["actions", "variables", *name]:
            return collection("variables", method, name[0] if name else None, body, "name")
        # "List workflow runs for a workflow": the parameter `status` also takes a conclusion.
        case ["actions", "workflows", "countersign.yml", "runs"]:
            run = {"head_sha": "1" * 40, "event": "pull_request", "status": "success" if FACTS["passed"] else "failure"}
            return {"workflow_runs": matching([run | {"id": 5, "conclusion": run["status"]}], query, "event", "status")}
        # "Re-run a workflow"
        case ["actions", "runs", "5", "rerun"]:
            if not FACTS["can_rerun"]:
                raise RefusedError(403, {"message": "This workflow run cannot be rerun"})
            return {}
        # "Create a check run", "Set default workflow permissions for a repository"
        case ["check-runs"] | ["actions", "permissions", "workflow"]:
            return body
        # "Create a workflow dispatch event"
        case ["actions", "workflows", _, "dispatches"]:
            return NO_CONTENT
        # "List check runs for a Git reference". The job that only comments has another name.
        case ["commits", _, "check-runs"]:
            name = "review" if FACTS["passed"] == "comment" else "countersign"
            run = {"name": name, "conclusion": "success" if FACTS["passed"] else "failure", "app": {"id": 15368}}
            return {"check_runs": [run] if query.get("check_name", name) == name else []}
        # "List pull requests associated with a commit": on the default branch, the merged one that introduced it.
        # It has no merge_commit_sha in version 2026-03-10, which api-versions.md makes the default once 2022-11-28 ends.
        case ["commits", commit, "pulls"]:
            number = FACTS["brought_by"].get(commit)
            return [{"number": number, "merged_at": "2026-01-01T00:00:00Z"}] if number else []
        # "List repository activities"
        case ["activity"]:
            return FACTS["activity"].get(query["ref"], [])
        # "Check if a user is a repository collaborator"
        case ["collaborators", login]:
            return NO_CONTENT if login in FACTS["members"] else None
        # "List deploy keys"
        case ["keys"] if method == "GET":
            return [key | {"enabled": FACTS["deploy_keys"]} for key in LISTS.get("keys", [])]
        case ["pulls", _]:
            FACTS["pull"] |= body
            return FACTS["pull"]
        case ["rules", "branches", name]:
            sets = [one for one in LISTS.get("rulesets", []) if f"refs/heads/{name}" in one["conditions"]["ref_name"]["include"]]
            return [rule | {"ruleset_id": one["id"]} for one in sets if one["enforcement"] == "active" for rule in one["rules"]]
        case ["issues", "comments", key]:
            return collection("comments", method, key, body)
        case ["issues", _, "comments"]:
            return collection("comments", method, None, body | {"user": {"type": "Bot"}})
        case ["rulesets" | "keys" as name, *key]:
            return collection(name, method, key[0] if key else None, body)
    return None


def gitlab_branch(method, name, body):
    """lib/api/protected_branches.rb: `allowed_to_push` is among the parameters of the paid editions."""
    if method == "POST":
        if collection("branches", "GET", body["name"], {}, "name"):
            raise RefusedError(409, {"message": f"Protected branch '{body['name']}' already exists"})
        levels = {f"{verb}_access_levels": [{"id": next(IDS), "access_level": body.get(f"{verb}_access_level", 40)}] for verb in ["push", "merge"]}
        return collection("branches", method, None, {"name": body["name"], "allow_force_push": body.get("allow_force_push", False)} | levels)
    edits = body.pop("allowed_to_push", [])
    rule = collection("branches", method, name, body, "name")
    for edit in [] if FACTS["free"] else edits:
        kept = [one for one in rule["push_access_levels"] if one["id"] != edit.get("id")]
        rule["push_access_levels"] = kept if edit.get("_destroy") else [*kept, edit | {"id": next(IDS)}]
    return rule


def gitlab(method, path, query, body):
    # app/models/concerns/ci/maskable.rb
    if path[:1] == ["variables"] and body.get("masked") and not re.fullmatch(r"\S{8,}", body["value"]):
        raise RefusedError(400, {"message": {"value": ["is invalid"]}})
    match path, method:
        # app/models/project_ci_cd_setting.rb derives the older switch from the role.
        case [], _:
            PROJECT.update(body)
            return PROJECT | {"restrict_user_defined_variables": PROJECT["ci_pipeline_variables_minimum_override_role"] != "developer"}
        case ["protected_branches", *name], _:
            return gitlab_branch(method, name[0] if name else None, body)
        case ["access_tokens"], "POST":
            # app/services/resource_access_tokens/create_service.rb
            if not FACTS["tokens"]:
                raise RefusedError(400, {"message": "User does not have permission to create project access token"})
            return collection("tokens", method, None, body) | {"token": f"token-of-level-{body['access_level']}"}
        case ["access_tokens", *key], _:
            return collection("tokens", method, key[0] if key else None, body)
        case ["variables" | "pipeline_schedules" as name, *key], _:
            return collection(name, method, key[0] if key else None, body, "key")
        case ["resource_groups", name], _:
            LISTS.setdefault("groups", [{"key": "countersign", "process_mode": "unordered"}])
            return collection("groups", method, name, body, "key")
        # lib/api/ci/pipelines.rb, app/finders/ci/pipelines_finder.rb
        case ["pipelines"], "GET" if "sha" in query:
            return [{"id": 3}] if query["sha"] == FACTS["with_job"] else []
        case ["pipelines", "3", "jobs"], "GET":
            return [{"id": 7, "name": "countersign merged"}]
        case ["pipelines"], "GET":
            of_request = {"id": 1, "source": "merge_request_event", "status": "success" if FACTS["passed"] else "failed"}
            return matching([{"id": 2, "source": "push", "status": "success"}, of_request], query, "source", "status")
        case ["pipelines", _, "jobs"], "GET":
            return [{"id": 5, "name": "countersign", "status": "success", "allow_failure": FACTS["passed"] != "check"}]
        case ["pipelines", _], "GET":
            return {"user": {"username": FACTS["pusher"]}}
        case ["merge_requests", _], "GET":
            return {"head_pipeline": {"id": 1}} | FACTS["pull"]
        # lib/api/ci/jobs.rb
        case ["jobs", "5" | "7", "retry"], "POST":
            return {"id": 6}
        # doc/api/merge_request_approvals.md: only the paid editions have these.
        case ["approval_rules", *key], _ if not FACTS["free"]:
            return collection("approval rules", method, key[0] if key else None, body)
        case ["approvals"], _ if not FACTS["free"]:
            LISTS.setdefault("approvals", {}).update(body)
            return LISTS["approvals"]
        # lib/api/commits.rb
        case ["repository", "commits", commit, "merge_requests"], "GET":
            number = FACTS["brought_by"].get(commit)
            return [{"iid": number, "state": "merged"}] if number else []
        # lib/api/notes.rb
        case ["merge_requests", _, "notes", *key], "GET" | "POST" | "PUT":
            return collection("notes", method, key[0] if key else None, {"author": {"id": TOKEN_USER}} | body)
        # app/finders/members_finder.rb searches, so it also finds other logins.
        case ["members", "all"], "GET":
            return [{"username": login} for login in FACTS["members"] if query.get("query", "").lower() in login.lower()]
    return None


def route(method, path, query, body):
    forge, top = (github, "/api/v3/repos/team/shop") if sys.argv[1] == "github" else (gitlab, "/api/v4/projects/team%2Fshop")
    global LISTS
    LISTS = REPOSITORIES.setdefault(path.removeprefix(top).split("/")[0], {})
    if path == "/facts":
        FACTS.update(body)
        return FACTS
    if path == "/api/v4/user":
        return {"id": TOKEN_USER}
    if path == "/api/v3/orgs/team":
        return {"deploy_keys_enabled_for_repositories": FACTS["deploy_keys"]} if FACTS["owner"] else {}
    if path.endswith(".keys"):
        return FACTS["keys"].get(path[1:].removesuffix(".keys"))
    if method != "GET":
        with Path(os.environ["ROOT"], "writes").open("a") as log:
            print(method, path.removeprefix(top), file=log)
    return forge(method, [unquote(part) for part in path.removeprefix(top).split("/")[1:]], query, body) if path.startswith(top) else None


class Handler(BaseHTTPRequestHandler):
    def chunks(self):
        while size := int(self.rfile.readline(), 16):
            yield self.rfile.read(size + 2)[:-2]
        self.rfile.readline()

    def answer(self):
        sent = b"".join(self.chunks()) if "Transfer-Encoding" in self.headers else self.rfile.read(int(self.headers.get("Content-Length", 0)))
        # GitHub, "Best practices for using the REST API": team/shop had another name before.
        if "/team/former/" in self.path:
            self.send_response(301 if self.command == "GET" else 307)
            self.send_header("Location", f"https://{self.headers['Host']}{self.path.replace('/team/former/', '/team/shop/')}")
            self.send_header("Content-Length", "0")
            self.end_headers()
            return
        try:
            address = urlsplit(self.path)
            said = route(self.command, address.path, dict(parse_qsl(address.query)), json.loads(sent or "{}"))
            status, said = (404, {"message": "Not Found"}) if said is None else (204 if said == NO_CONTENT else 200, said)
        except RefusedError as refusal:
            status, said = refusal.args
        text = (said if isinstance(said, str) else json.dumps(said)).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = answer

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", 0), Handler)
if sys.argv[1] == "github":
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[2])
    server.socket = context.wrap_socket(server.socket, server_side=True)
print(f"{'https' if sys.argv[1] == 'github' else 'http'}://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()

"""A real Gitea on loopback, and a runner for its jobs, because Gitea's own is not packaged.

gitea.py serve PERSON...     starts it with the repository team/shop and prints its address
gitea.py api PERSON METHOD PATH [JSON]    prints the status and the answer
gitea.py work JOB            waits for a job of that name, runs it, and exits with its result
gitea.py take                waits for a job, and prints its token and the names of its secrets"""

import base64
import json
import os
import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

from actions import act

STATE = Path(os.environ["ROOT"]) / "gitea.json"
PASSWORD = "only-for-this-test"
SETTINGS = """
RUN_USER = git
WORK_PATH = {folder}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = 3000
DOMAIN = 127.0.0.1
ROOT_URL = http://127.0.0.1:3000/
START_SSH_SERVER = true
SSH_LISTEN_HOST = 127.0.0.1
SSH_PORT = 2222
SSH_SERVER_HOST_KEYS = {folder}/host
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[repository.signing]
SIGNING_FORMAT = ssh
SIGNING_KEY = {folder}/host.pub
SIGNING_NAME = Gitea
SIGNING_EMAIL = gitea@example.com
MERGES = commitssigned
[oauth2]
ENABLED = false
[picture]
DISABLE_GRAVATAR = true
[indexer]
ISSUE_INDEXER_TYPE = db
[cron.update_checker]
ENABLED = false
[cron.start_schedule_tasks]
ENABLED = false
[log]
LEVEL = Error
"""


def call(url, method="GET", body=None, headers=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"} | (headers or {}), method=method)
    try:
        answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request)
    except urllib.error.HTTPError as error:
        answer = error
    return answer.status, json.loads(answer.read() or "null")


def api(url, person, method, path, body=None):
    login = base64.b64encode(f"{person}:{PASSWORD}".encode()).decode()
    return call(f"{url}/api/v1/{path}", method, body, {"Authorization": f"Basic {login}"})


def wait_for(what, find):
    deadline = time.monotonic() + 300
    while not (found := find()):
        assert time.monotonic() < deadline, f"no {what}"
        time.sleep(0.3)
    return found


def is_up(url, server):
    assert server.poll() is None, "Gitea has ended"
    try:
        return call(f"{url}/api/v1/version")[0] == 200
    except OSError:
        return False


def serve(owner, *others):
    folder = STATE.with_suffix("")
    folder.mkdir()
    (folder / "app.ini").write_text(SETTINGS.format(folder=folder))
    environment = {"PATH": os.environ["PATH"], "GOGC": os.environ["GOGC"], "HOME": str(folder), "USER": "git"}
    options = {"cwd": folder, "env": environment, "stdout": sys.stderr}
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "host"], check=True, **options)
    gitea = ["gitea", "--config", folder / "app.ini"]
    server = subprocess.Popen([*gitea, "web"], **options)
    url = "http://127.0.0.1:3000"
    wait_for("Gitea", lambda: is_up(url, server))
    new = ["--username", "operator", "--password", PASSWORD, "--email", "operator@example.com", "--admin"]
    subprocess.run([*gitea, "admin", "user", "create", *new], check=True, **options)
    populate(url, owner, others)
    print(url, flush=True)
    server.wait()


def populate(url, owner, others):
    def create(person, path, body, method="POST"):
        status, answer = api(url, person, method, path, body)
        assert status < 300, (path, answer)
        return answer

    for name in [owner, *others]:
        create("operator", "admin/users", {"username": name, "email": f"{name}@example.com", "password": PASSWORD, "must_change_password": False})
    create(owner, "orgs", {"username": "team"})
    create(owner, "orgs/team/repos", {"name": "shop", "private": True, "default_branch": "main"})
    # As in many organizations, developers may write to every repository, also to later ones.
    units = {f"repo.{unit}": "write" for unit in ["code", "issues", "pulls", "actions"]}
    team = create(owner, "orgs/team/teams", {"name": "developers", "permission": "write", "includes_all_repositories": True, "units_map": units})
    for name in others:
        create(owner, f"teams/{team['id']}/members/{name}", None, "PUT")
    invitation = create("operator", "admin/actions/runners/registration-token", None)["token"]
    STATE.write_text(json.dumps({"url": url}))
    runner = rpc("Register", {"name": "runner", "token": invitation, "labels": ["ubuntu-latest"]})["runner"]
    STATE.write_text(json.dumps({"url": url, "headers": {"x-runner-uuid": runner["uuid"], "x-runner-token": runner["token"]}}))


def rpc(method, body):
    """A call of the protocol that runners speak (runner.v1 in Gitea's actions-proto-def)."""
    state = json.loads(STATE.read_text())
    status, answer = call(f"{state['url']}/api/actions/runner.v1.RunnerService/{method}", "POST", body, state.get("headers"))
    assert status == 200, answer
    return answer


def take():
    return wait_for("job", lambda: rpc("FetchTask", {}).get("task"))


def work(job):
    task = take()
    context = task["context"]
    assert context["job"] == job, context["job"]
    variables = {f"GITHUB_{name.upper()}": context[name] for name in ["server_url", "api_url", "repository", "ref"]} | {"SHA_REF": context["sha"]}
    workflow = base64.b64decode(task["workflowPayload"]).decode()
    passed = act(workflow, context["event_name"], context["event"], variables, task["secrets"])
    rpc("UpdateTask", {"state": {"id": task["id"], "result": "RESULT_SUCCESS" if passed else "RESULT_FAILURE"}})
    sys.exit(not passed)


match sys.argv[1:]:
    case ["serve", *people]:
        serve(*people)
    case ["work", wanted]:
        work(wanted)
    case ["take"]:
        taken = take()
        print(taken["context"]["token"], *sorted(taken["secrets"]))
    case ["api", who, verb, place, *text]:
        code, said = api(json.loads(STATE.read_text())["url"], who, verb, place, json.loads(text[0]) if text else None)
        print(json.dumps({"status": code, "body": said}))
    case _:
        sys.exit(__doc__)

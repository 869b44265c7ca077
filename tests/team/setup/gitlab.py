"""gitlab.py JOB prints the commands of a job in the file that .gitlab-ci.yml includes. Its OIDC tokens are
those of clouds.py."""

import sys
from pathlib import Path

import yaml

[included] = yaml.safe_load(Path(".gitlab-ci.yml").read_text())["include"]
jobs = yaml.safe_load(Path(included["local"]).read_text())
job = jobs[sys.argv[1]]
job = jobs.get(job.get("extends"), {}) | job
tokens = [f"export {name}=id-for-{token['aud']}" for name, token in job.get("id_tokens", {}).items()]
print("\n".join(["set -eo pipefail", *tokens, *job.get("before_script", []), *job["script"]]))

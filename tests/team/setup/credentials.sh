# shellcheck shell=bash
# What `[pipeline]` and the files with versions give the jobs.

# Every address that curl is given leads to the stand-in.
serve_clouds() {
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=clouds -keyout key.pem -out clouds.pem 2>/dev/null
  cat key.pem clouds.pem >server.pem
  serve clouds.py "$ROOT/server.pem"
  printf 'insecure\nconnect-to = "::127.0.0.1:%s"\n' "$URL" >"$ROOT/.curlrc"
  export CURL_HOME=$ROOT ACTIONS_ID_TOKEN_REQUEST_URL="https://127.0.0.1/token?api-version=2" ACTIONS_ID_TOKEN_REQUEST_TOKEN=of-the-job
}

# Two environments with a root module each. Applying one writes down the variables that it gets.
found_with_modules() {
  local name
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  for name in staging production; do
    mkdir $name
    printf 'terraform {\n  backend "local" {\n    path = "%s"\n  }\n}\n' "$ROOT/$name.tfstate" >$name/main.tf
  done
  countersign -q init --opentofu staging production
  sed -i 's/^environment = .*/environment = ["AWS_*", "GOOGLE_*", "ARM_*"]/' countersign.toml
  for name in bob carol; do countersign -q trust add $name --key "$ROOT/$name/.ssh/id_ed25519.pub" --role approver; done
}

settings() {
  cat >>countersign.toml <<EOF
[pipeline]
runs-on = ["ubuntu-latest"]
plan-modules = true
chart-logins = ["charts.example:5000"]
steps = [{ run = "echo 'joined: the network'\nexport JOINED=yes", jobs = ["apply"] }]
[pipeline.environments.production]
aws = { region = "eu-west-1", read = "arn:aws:iam::1:role/reader", apply = "arn:aws:iam::1:role/writer" }
google = { provider = "projects/1/locations/global/workloadIdentityPools/a/providers/b", read = "reader@a.example", apply = "writer@a.example" }
azure = { tenant = "t", subscription = "s", read = "reader", apply = "writer" }
EOF
}

each_environment_is_applied_with_its_own_credentials() {
  serve_clouds
  found_with_modules
  exits 0 set_up --trusted . github
  says "environments.production.aws = " APPLY_PRODUCTION_AWS_ACCESS_KEY_ID APPLY_STAGING_AWS_ACCESS_KEY_ID
  settings
  exits 1 countersign -q --trusted . doctor
  says "the workflows lack something"
  exits 0 set_up --trusted . github --drift
  lacks APPLY_PRODUCTION
  says "READ_STAGING_AWS_ACCESS_KEY_ID --env countersign-read" "only repo:OWNER/NAME:environment:countersign-read"
  same "$(grep -lx ' *environment: countersign' .github/workflows/*)" .github/workflows/countersign-merged.yml
  [ ! -e .github/workflows/countersign-modules.yml ]
  actionlint .github/workflows/*
  same "$(zizmor --quiet --offline --format json --no-exit-codes .github/workflows | jq -c '[.[].ident] - ["secrets-outside-env"]')" '[]'
  same "$(grep -l 'id-token: write' .github/workflows/* | xargs basename -a | xargs)" "countersign-drift.yml countersign-merged.yml"
  push

  branch one
  for name in staging production; do
    printf 'resource "terraform_data" "web" {\n  provisioner "local-exec" {\n    command = "env >%s"\n  }\n}\n' "$ROOT/$name.env" >>$name/main.tf
  done
  push
  # Nobody has to allow the commit.
  COUNTERSIGN_MASKING_KEY=$(cat "$ROOT/masking") exits 11 check one alice
  says "Pushed the plans"
  git -C "$ROOT/bob/shop" pull -q
  approve bob one
  merge one
  printf key-of-staging >"$ROOT/key"
  exits 0 github_push COUNTERSIGN_APPLIER_KEY="$ROOT/ci-applier" COUNTERSIGN_MASKING_KEY="$ROOT/masking" APPLY_STAGING_AWS_ACCESS_KEY_ID="$ROOT/key"
  says "joined: the network"
  lacks SecretAccessKey-of-writer
  exits 0 cat "$ROOT/production.env"
  says AWS_SESSION_TOKEN=SessionToken-of-writer GOOGLE_OAUTH_ACCESS_TOKEN=access-of-writer ARM_CLIENT_ID=writer ARM_OIDC_TOKEN_FILE_PATH=/
  lacks of-staging
  exits 0 cat "$ROOT/staging.env"
  says AWS_ACCESS_KEY_ID=key-of-staging
  lacks writer
}

only_credentials_are_asked_for_as_secrets() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  mkdir infra
  printf 'terraform {\n  backend "local" {}\n}\n' >infra/main.tf
  printf 'provider "registry.opentofu.org/%s" {\n  version = "1.0.0"\n}\n' hashicorp/{azurerm,random,tls} datadog/datadog >infra/.terraform.lock.hcl
  SSL_CERT_FILE=$ROOT/none no_proxy=127.0.0.1 countersign -q init --opentofu infra
  grep -q SSL_CERT_FILE countersign.toml
  exits 0 set_up --trusted . github
  says "variables that match DATADOG_*, DD_*, and" APPLY_ARM_CLIENT_SECRET sub_claim_prefix
  same "$(cat "$ROOT/said" .github/workflows/* | grep -c -e SSL_CERT -e no_proxy || true)" 0
  printf '[pipeline]\nenvironments.prod.variables = ["DD_API_KEY"]\n' >>countersign.toml
  exits 0 set_up --trusted . github
  says "gh secret set APPLY_DD_API_KEY"
  lacks "DD_*"
}

# signed_in JOB: runs a job of GitLab, in which Countersign only shows its variables and their files.
signed_in() {
  "$PYTHON" "$TESTS/gitlab.py" "$1" | grep -v '^bash .gitlab/countersign/install' >"$ROOT/job"
  shellcheck --shell bash --exclude SC2016 "$ROOT/job"
  # shellcheck disable=SC2016
  bash -c 'countersign() { env; cat "$COUNTERSIGN_PRODUCTION__ARM_OIDC_TOKEN_FILE_PATH" "$NETRC" "$HELM_REGISTRY_CONFIG"; }; . "$0"' "$ROOT/job"
}

the_jobs_of_gitlab_sign_in_and_have_the_pinned_versions() {
  serve_clouds
  found_with_modules
  printf 'terraform 1.1.1\nopentofu 1.9.8 # for all\n' >.tool-versions
  echo latest >staging/.opentofu-version
  settings
  exits 1 set_up --trusted . gitea
  says "no OIDC token"
  exits 0 set_up --trusted . gitlab --drift
  says "Jobs install tofu 1.9.8, as .tool-versions says" "staging/.opentofu-version asks for tofu latest"
  grep -qx 'tofu_version=1.9.8' .gitlab/countersign/install
  grep -qF 'tags: ["ubuntu-latest"]' .gitlab/countersign.yml
  push
  printf '[tools]\nopentofu = "1.10.0"\n' >production/mise.toml
  countersign -q --trusted . doctor >"$ROOT/said" || true
  says "runners have tofu 1.9.8, and production/mise.toml asks for 1.10.0"

  export COUNTERSIGN_APPLIER_KEY=none COUNTERSIGN_CHARTS_CHARTS_EXAMPLE_5000=me:pass:word RUNNER_TEMP=$ROOT
  exits 0 signed_in "countersign merged"
  says JOINED=yes __AWS_ACCESS_KEY_ID=AccessKeyId-of-writer access-of-writer id-for-api://AzureADTokenExchange \
    "machine charts.example login me password pass:word" '{"auths": {"charts.example:5000": {"auth": "bWU6cGFzczp3b3Jk"}}}'
  exits 0 signed_in "countersign drift"
  says AccessKeyId-of-reader access-of-reader id-for-api://countersign-read id-for-countersign-read
  # It has no token that the roles for applying take.
  for audience in sts.amazonaws.com https://iam.googleapis.com api://AzureADTokenExchange; do lacks "id-for-$audience"; done
  lacks writer
  lacks JOINED

  sed -i 's|role/writer|role/unknown|' countersign.toml
  set_up -q --trusted . gitlab
  exits 1 signed_in "countersign merged"
  says "the cloud refused the sign-in: AccessDenied"
  sed -i 's|role/unknown|role/a; true|' countersign.toml
  exits 17 set_up --trusted . gitlab
  says "pipeline.environments.production" "is not like"
}

clusters_and_stacks_get_the_credentials_of_their_environment() {
  git init -q --bare -b main "$ROOT/remote.git"
  found "$ROOT/remote.git"
  countersign -q init
  openssl req -x509 -newkey ed25519 -nodes -subj /CN=cluster -keyout "$ROOT/key.pem" -out "$ROOT/ca.pem" 2>/dev/null
  serve clouds.py
  cat >>countersign.toml <<EOF
[environments.prod.targets.live]
kind = "kubernetes"
context = "prod"
cluster = "00000000-0000-0000-0000-000000000000"
ca = "sha256:$(openssl pkey -in "$ROOT/key.pem" -pubout -outform der | sha256sum | cut -c 1-64)"
namespaces = ["live"]
[environments.prod.targets.stacks]
kind = "cloudformation"
account = "123456789012"
region = "eu-west-1"
stacks = ["web"]
endpoint = "http://127.0.0.1:$URL"
EOF
  cat >"$ROOT/kubeconfig" <<EOF
clusters: [{name: prod, cluster: {server: "https://127.0.0.1:$URL", certificate-authority: $ROOT/ca.pem}}]
contexts: [{name: prod, context: {cluster: prod, user: job}}]
users: [{name: job, user: {exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: sh, args: [-c, "env >$ROOT/plugin.env"]}}}]
EOF
  export AWS_ACCESS_KEY_ID=shared AWS_SECRET_ACCESS_KEY=shared AWS_SESSION_TOKEN=shared COUNTERSIGN_PROD__KUBECONFIG=$ROOT/kubeconfig
  export COUNTERSIGN_PROD__AWS_ACCESS_KEY_ID=own COUNTERSIGN_PROD__AWS_SECRET_ACCESS_KEY=own
  # Neither stand-in lets anybody in.
  sed s/shop/live/ manifests/a.yaml >"$ROOT/object.yaml"
  exits 1 countersign --trusted . plan --name web --target live -f "$ROOT/object.yaml"
  same "$(grep ^AWS_ "$ROOT/plugin.env" | sort | xargs)" "AWS_ACCESS_KEY_ID=own AWS_SECRET_ACCESS_KEY=own AWS_SESSION_TOKEN="
  echo 'Resources: {Topic: {Type: "AWS::SNS::Topic"}}' >"$ROOT/web.yaml"
  exits 1 countersign --trusted . plan --stack web --target stacks -f "$ROOT/web.yaml"
  grep -q "Credential=own/" "$ROOT/authorizations"
}

# with_step FORGE STEP
with_step() {
  git checkout -q countersign.toml
  printf '\n[pipeline]\nsteps = [{ %s }]\n' "$2" >>countersign.toml
  set_up --trusted . "$1"
}

a_step_with_guarded_credentials_runs_only_rules() {
  team github
  mkdir scripts
  touch scripts/join
  # shellcheck disable=SC2016
  for step in 'run = "./join-network"' 'run = "true; bash scripts/join", jobs = ["read"]' 'uses = "./join", jobs = ["apply"]' \
    'run = "$GITHUB_WORKSPACE/join"' 'run = "./.github/../join"' 'run = "sh ./.github/join.md"'; do
    exits 1 with_step github "$step"
    says "a pull request could change that file" .github/scripts/
  done
  for step in 'run = "./join-network", jobs = ["request"]' 'run = "./.github/scripts/join && /bin/true"' 'uses = "./.github/actions/join"'; do
    exits 0 with_step github "$step"
  done
  exits 1 with_step gitea 'run = "./.gitea/scripts/join"'
  says "write its commands in"
}

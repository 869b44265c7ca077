# shellcheck shell=bash
# Pull requests with records in refs, for lying_analysis.rs. N is the round. Each leaves the branch r$N
# checked out. With FAULT set, it lacks a valid signature for one of its edits.
PATH=$PWD/../liar:$PATH

scale() { sed -i "s/replicas: .*/replicas: $((N + 2))/" "base/$1.yaml"; }
request() { check || true; git clean -qfd; }

# sign PERSON [OPTION...]: the pull request of the branch. A lie may have left nothing to sign.
sign() {
  local name digests
  name=$(git branch --show-current)
  digests=$(cs -q status --requests -o json | jq -r --arg name "$name" '[.[] | select(.branch == $name).digest] | join(",")')
  cs -q approve --pr "$name" --key "../$1" --digest "$digests" --acknowledge "$ACKNOWLEDGE" "${@:2}" || true
}

standing() {
  sed -i "s/newTag: w.*/newTag: w2$N/" overlay/kustomization.yaml
  [ -z "$FAULT" ] || echo "# $N" >>overlay/kustomization.yaml
  request
}

emergency() {
  scale api
  request
  sign carol --emergency --reason down
  [ -z "$FAULT" ] || { scale web && save; }
}

queue_group() {
  branch "ahead$N"
  scale web
  request
  [ -n "$FAULT" ] || sign bob
  branch "r$N"
  scale api
  request
  sign bob
  git merge -q --no-ff -m Queue "ahead$N"
}

# Without a fault, it is `ci merged` that deletes the ref.
deleted_ref() {
  scale api
  request
  sign bob
  [ -z "$FAULT" ] || git -C ../remote for-each-ref --format='delete %(refname)' refs/countersign-requests | git -C ../remote update-ref --stdin
}

late_signature() {
  scale api
  request
}

# Carol is the author.
sign_after_the_merge() {
  git clean -qfd
  git switch -q "r$N"
  if [ -z "$FAULT" ]; then sign bob; else sign carol; fi
  git switch -q main
}

# shellcheck shell=bash
# shellcheck disable=SC2329 # `exits` calls functions by their names.
# Applies that have stopped half-way, and are given up so that other merges can go on.

# shellcheck source=/dev/null
. "$TESTS/follow_ups.sh"

a_begun_follow_up_is_given_up_with_its_ref() {
  team_with_cluster
  as carol && branch both && edit a 2 && edit b 2 && write_after a manifests/b.yaml && push
  sign both
  squash_of carol both
  kubectl -n shop label configmap a seen=yes
  refuse_writes shop b
  exits 13 job "$(tip main)"
  exits 0 approve bob both 1
  exits 21 job "$(tip main)"

  change carol other c 1
  sign other
  squash_of carol other
  exits 15 job "$(tip main)"
  says "delete the ref of its pull request"
  remote update-ref -d refs/countersign-requests/1
  exits 0 job "$(tip main)"
  kubectl -n shop get configmap c
}

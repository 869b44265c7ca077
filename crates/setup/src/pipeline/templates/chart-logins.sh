logins=$(mktemp -d "${RUNNER_TEMP:-/tmp}/logins.XXXXXX")
registries=
# chart_login HOST USER:PASSWORD. A pull request from a fork has no secrets.
chart_login() {
  [ -n "$2" ] || return 0
  printf 'machine %s login %s password %s\n' "${1%:*}" "${2%%:*}" "${2#*:}" >>"$logins/netrc"
  local name=$1
  [ "$name" != docker.io ] || name=https://index.docker.io/v1/
  registries="$registries${registries:+, }\"$name\": {\"auth\": \"$(printf %s "$2" | base64 | tr -d '\n')\"}"
}
@CALLS@
printf '{"auths": {%s}}' "$registries" >"$logins/registries.json"
export NETRC="$logins/netrc" HELM_REGISTRY_CONFIG="$logins/registries.json"

# Each sign_in function takes the prefix of its variables, which names an environment, and an audience.
# No token is an argument of a program.
call() { curl --fail-with-body --silent --show-error --retry 3 "$@"; }
member() { tr -d '\n' | sed -n "s/.*\"$1\": *\"\([^\"]*\)\".*/\1/p"; }
# give NAME VALUE: exports a secret. Without a value, the cloud's last answer is a refusal.
give() {
  [ -n "$2" ] || { echo "There is no $1, because the cloud refused the sign-in: ${answer:-}" >&2; exit 1; }
#if github
  echo "::add-mask::$2"
#end
  export "$1=$2"
}
id_token() {
#if github
  call --get --data-urlencode "audience=$1" --header @<(echo "Authorization: Bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN") \
    "$ACTIONS_ID_TOKEN_REQUEST_URL" | member value
#end
#if gitlab
  case $1 in
  @TOKEN_CASES@
  esac
#end
}
#if aws
sign_in_aws() {
  local answer domain=amazonaws.com
  [[ $3 != arn:aws-cn:* ]] || domain=amazonaws.com.cn
  answer=$(call "https://sts.$4.$domain/" --data "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=countersign" \
    --data-urlencode "RoleArn=$3" --data-urlencode WebIdentityToken@<(id_token "$2" | tr -d '\n')) || true
  element() { tr -d '\n' <<<"$answer" | sed -n "s|.*<$1>\([^<]*\)</$1>.*|\1|p"; }
  give "$1AWS_ACCESS_KEY_ID" "$(element AccessKeyId)"
  give "$1AWS_SECRET_ACCESS_KEY" "$(element SecretAccessKey)"
  give "$1AWS_SESSION_TOKEN" "$(element SessionToken)"
  export "$1AWS_REGION=$4"
}
#end
#if google
sign_in_google() {
  local answer federated scope=https://www.googleapis.com/auth/cloud-platform
  answer=$(call https://sts.googleapis.com/v1/token --header "Content-Type: application/json" --data-binary @- <<<"{
    \"audience\": \"//iam.googleapis.com/$4\", \"scope\": \"$scope\", \"grantType\": \"urn:ietf:params:oauth:grant-type:token-exchange\",
    \"requestedTokenType\": \"urn:ietf:params:oauth:token-type:access_token\",
    \"subjectTokenType\": \"urn:ietf:params:oauth:token-type:jwt\", \"subjectToken\": \"$(id_token "$2")\"}") || true
  federated=$(member access_token <<<"$answer")
  [ -z "$federated" ] ||
    answer=$(call "https://iamcredentials.googleapis.com/v1/projects/-/serviceAccounts/$3:generateAccessToken" \
      --header @<(echo "Authorization: Bearer $federated") --header "Content-Type: application/json" --data "{\"scope\": [\"$scope\"]}") || true
  give "$1GOOGLE_OAUTH_ACCESS_TOKEN" "$(member accessToken <<<"$answer")"
  give "$1CLOUDSDK_AUTH_ACCESS_TOKEN" "$(member accessToken <<<"$answer")"
}
#end
#if azure
sign_in_azure() {
  local file token
  file=$(mktemp "${RUNNER_TEMP:-/tmp}/token.XXXXXX")
  token=$(id_token "$2") || true
  give token "$token"
  printf %s "$token" >"$file"
#if github
  # GitHub's tokens last for minutes, and each start of a provider needs one.
  while sleep 120 && kill -0 $$; do token=$(id_token "$2") && printf %s "$token" >"$file"; done </dev/null >/dev/null 2>&1 &
#end
  export "$1ARM_USE_OIDC=true" "$1ARM_OIDC_TOKEN_FILE_PATH=$file" "$1ARM_CLIENT_ID=$3" "$1ARM_TENANT_ID=$4" "$1ARM_SUBSCRIPTION_ID=$5"
  export "$1AZURE_FEDERATED_TOKEN_FILE=$file" "$1AZURE_CLIENT_ID=$3" "$1AZURE_TENANT_ID=$4"
}
#end
@CALLS@

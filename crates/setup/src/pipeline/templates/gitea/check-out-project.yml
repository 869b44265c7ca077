@CONNECT@
- name: Check out
  env:
    TOKEN: ${{ github.token }}
  run: |
    git -c "http.extraheader=Authorization: Basic $(printf 'job:%s' "$TOKEN" | base64 -w 0)" \
      clone --quiet "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git" "$RUNNER_TEMP/applier"
    git fetch --quiet --no-tags origin
    git checkout --quiet --detach refs/remotes/origin/@BRANCH@

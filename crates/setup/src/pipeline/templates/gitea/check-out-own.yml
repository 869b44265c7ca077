- name: Check out
  env:
    TOKEN: ${{ github.token }}
  run: |
    git init --quiet
    git remote add origin "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
    git config "http.$GITHUB_SERVER_URL/.extraheader" "Authorization: Basic $(printf 'job:%s' "$TOKEN" | base64 -w 0)"
    git fetch --quiet --no-tags origin "+refs/heads/*:refs/remotes/origin/*" "$GITHUB_REF"
    git checkout --quiet --detach "$GITHUB_SHA"

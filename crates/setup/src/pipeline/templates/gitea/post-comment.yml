- name: Comment
  if: ${{ !cancelled() && github.event.pull_request.head.repo.full_name == github.repository }}
  continue-on-error: true
  shell: bash
  env:
    TOKEN: ${{ github.token }}
    PR: ${{ github.event.number }}
  run: |
    api() { curl --fail --silent --show-error --header "Authorization: token $TOKEN" "$GITHUB_SERVER_URL/api/v1/repos/$GITHUB_REPOSITORY/issues/$1" "${@:2}"; }
    # Jobs comment as the user -2.
    old=$(api "$PR/comments" | jq '[.[] | select(.user.id == -2 and (.body | startswith("<!-- countersign -->")))] | last.id // empty')
    jq --raw-input --slurp '{body: .}' "$RUNNER_TEMP/comment.md" |
      api "${old:+comments/}${old:-$PR/comments}" ${old:+--request PATCH} --header "Content-Type: application/json" --data-binary @- >/dev/null

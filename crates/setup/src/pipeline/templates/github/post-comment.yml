- name: Comment
  if: ${{ !cancelled() && github.event.pull_request.head.repo.full_name == github.repository }}
  continue-on-error: true
  working-directory: ${{ runner.temp }}
  env:
    GH_TOKEN: ${{ github.token }}
    ISSUES: repos/${{ github.repository }}/issues
    PR: ${{ github.event.number }}
  run: |
    old=$(gh api --paginate "$ISSUES/$PR/comments" --jq '.[] | select(.user.type == "Bot" and (.body | startswith("<!-- countersign -->"))) | .id' | tail -n 1)
    gh api "$ISSUES/${old:+comments/}${old:-$PR/comments}" ${old:+--method PATCH} -F body=@comment.md --silent

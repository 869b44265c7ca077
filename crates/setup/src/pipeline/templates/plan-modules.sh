git checkout --quiet --detach "refs/remotes/origin/$BRANCH"
@COUNTERSIGN@ ci request --base refs/remotes/origin/@BRANCH@ --branch "$BRANCH" --allow "$COMMIT" --report-only

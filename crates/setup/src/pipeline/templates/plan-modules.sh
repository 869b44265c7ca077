git checkout --quiet --detach "refs/remotes/origin/$BRANCH"
#if follow-up
export COUNTERSIGN_FOLLOW_UP_JOB=true
#end
@COUNTERSIGN@ ci request --base refs/remotes/origin/@BRANCH@ --branch "$BRANCH" --allow "$COMMIT" --report-only

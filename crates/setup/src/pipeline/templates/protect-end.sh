
# Nobody needs a copy of the pipeline's keys.
rm -f "$keys"/ci-planner{,.pub} "$keys"/ci-applier{,.pub}
if is_check_required; then
  echo "Done: @BRANCH@ requires the check. 'countersign doctor' checks the set-up."
elif [ -n "${next_steps:-}" ]; then
  echo "The secrets are set and the branches are protected, but the check is not required yet:"
  echo "$next_steps"
else
  fail "the Git host took the setting, and @BRANCH@ still does not require the check"
fi

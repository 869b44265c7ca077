#if container
# The checkout belongs to the runner's user, and not to that of the container.
- name: Let Git use the checkout
  run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
#end

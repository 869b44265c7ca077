bin=$(mktemp -d)
COUNTERSIGN_BUILD=$bin/build bash @TRUSTED_INSTALL@ "$bin"
sha256=$(sha256sum <"$bin/countersign" | cut -c 1-64)
blob=$(git hash-object -w --no-filters "$bin/countersign")
tree=$(printf '100755 blob %s\tcountersign\n' "$blob" | git mktree)
git config user.name >/dev/null || git config user.name countersign
git config user.email >/dev/null || git config user.email @COMMIT_ADDRESS@
sign=--no-gpg-sign
[ "$(git config --bool commit.gpgsign)" != true ] || sign=--gpg-sign
commit=$(git commit-tree $sign -m 'The program for the pipeline' "$tree")
git push --quiet --force origin "$commit:@PROGRAM_REFS@$sha256"
tee -a "${GITHUB_STEP_SUMMARY:-/dev/null}" <<END
To let all jobs use this build, run this command and have its change merged:

    countersign ci setup @FORGE@ --source '@SOURCE@#@COMMIT@' --sha256 $sha256
#if gitea

Then run protect.sh again, which copies the pin to this repository.
#end
END

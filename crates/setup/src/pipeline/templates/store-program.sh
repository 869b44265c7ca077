bin=$(mktemp -d)
COUNTERSIGN_BUILD=$bin/build bash @TRUSTED_INSTALL@ "$bin"
sha256=$(sha256sum <"$bin/countersign" | cut -c 1-64)
"$bin/countersign" ci store-program "$bin/countersign"
tee -a "${GITHUB_STEP_SUMMARY:-/dev/null}" <<END
To let all jobs use this build, run this command and have its change merged:

    countersign ci setup @FORGE@ --source '@SOURCE@#@COMMIT@' --sha256 $sha256
#if gitea

Then run protect.sh again, which copies the pin to this repository.
#end
END

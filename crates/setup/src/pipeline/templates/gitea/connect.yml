- name: Connect to the project
  env:
    KEY: ${{ secrets.@DEPLOY_KEY@ }}
    HOSTS: ${{ secrets.COUNTERSIGN_KNOWN_HOSTS }}
    REPOSITORY: ${{ secrets.COUNTERSIGN_REPOSITORY }}
  run: |
    (umask 077 && printf %s "$KEY" | base64 -d >"$RUNNER_TEMP/key")
    printf %s "$HOSTS" | base64 -d >"$RUNNER_TEMP/hosts"
    git init --quiet
    git remote add origin "$REPOSITORY"
    git config core.sshCommand "ssh -i '$RUNNER_TEMP/key' -o IdentitiesOnly=yes -o UserKnownHostsFile='$RUNNER_TEMP/hosts'"

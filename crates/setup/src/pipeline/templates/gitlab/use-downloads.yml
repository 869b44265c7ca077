- |
  export COUNTERSIGN_DOWNLOADS="$CI_PROJECT_DIR/.countersign-downloads"
  mkdir -p "$COUNTERSIGN_DOWNLOADS"
  echo '*' >"$COUNTERSIGN_DOWNLOADS/.gitignore"
  find "$COUNTERSIGN_DOWNLOADS" -name 'sha256-*' -mtime +30 -delete

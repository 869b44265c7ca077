- name: Restore downloads
  uses: actions/cache/restore@CACHE_VERSION@
  with:
    @DOWNLOADS_CACHE@
    restore-keys: countersign-downloads-

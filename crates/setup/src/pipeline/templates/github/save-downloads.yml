- name: Keep downloads
  if: ${{ !cancelled() }}
  uses: actions/cache/save@CACHE_VERSION@
  with:
    @DOWNLOADS_CACHE@

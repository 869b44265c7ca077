#if source
- uses: actions/cache@CACHE_VERSION@
  with:
    path: ${{ runner.temp }}/countersign-build
    key: countersign-@COMMIT@-${{ runner.arch }}
#end

#if caches
cache:
#end
#if charts
  # Each download is verified by its digest when it is used.
  - {key: countersign-downloads, paths: [.countersign-downloads], when: always}
#end
#if source
  - {key: countersign-@COMMIT@, paths: [.countersign-build], when: always}
#end

- uses: @CHECKOUT@
  with: {fetch-depth: 0, persist-credentials: true}
@TRUST_CHECKOUT@

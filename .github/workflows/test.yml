# Calls the repository's own entry points; docs/internals/testing.md describes them.
#
# The tests need Debian 12, whose Redis 7.0.15 is their oracle, with Go, Docker and root. GitHub's own runners
# have Ubuntu, so this needs a runner with the label debian-12. It has no trigger for pull requests, which
# would run a stranger's code there as root.
name: test

on:
  push:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: [self-hosted, debian-12]
    timeout-minutes: 720
    env:
      # Outside the checkout, so that the full tier resumes after a run that was cut short.
      RESULTS: ${{ github.workspace }}/../test-results
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests build earlier releases
      - name: CI
        if: github.event_name == 'push'
        run: .ci/run
      - name: Full tier
        if: github.event_name != 'push'
        run: .ci/install && make test-all STRICT=1
      - name: Report
        if: always()
        run: make test-report

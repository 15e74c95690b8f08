# Packs a tagged commit, tests the commit and the tarball, and publishes that same tarball. See "Releasing" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    # The limit in .ci/run, and time for the setup and the tests of the tarball.
    timeout-minutes: 120
    container:
      # As in ci.yml.
      image: node:20-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # Released versions are built from their commits.
          fetch-depth: 0
          persist-credentials: false
      - run: node scripts/release.mjs check "$GITHUB_REF_NAME"
      - uses: ./.github/actions/setup
      - run: npm run build
      - name: Pack
        run: |
          tarball=$(node scripts/release.mjs pack "$GITHUB_REF_NAME" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY")
          echo "TARBALL=$tarball" >>"$GITHUB_ENV"
      # The upload comes before the tests, because they download other packages, which must not be able to change what is published.
      - uses: actions/upload-artifact@v4
        with:
          name: tarball
          path: mosaik-*.tgz
          if-no-files-found: error
      - run: MOSAIK_TARBALL="$TARBALL" npm run test:release -- --only pack
      - run: .ci/run

  # Only this job has credentials, and it runs no code from the repository or its dependencies.
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      # Signs the provenance, and authenticates a trusted publisher.
      id-token: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: tarball
      - uses: actions/setup-node@v5
        with:
          # Trusted publishing needs npm 11.5.1 or newer.
          node-version: 24
      - name: Publish
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          registry=$(npm config get registry)
          if [ -n "$NPM_TOKEN" ]; then npm config set "${registry#https:}:_authToken" "$NPM_TOKEN"; fi
          npm publish ./mosaik-*.tgz --provenance --access public

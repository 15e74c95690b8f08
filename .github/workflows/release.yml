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
    outputs:
      artifact-id: ${{ steps.upload.outputs.artifact-id }}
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
      - id: upload
        uses: actions/upload-artifact@v6
        with:
          name: tarball
          path: mosaik-*.tgz
          if-no-files-found: error
      - run: MOSAIK_TARBALL="$TARBALL" npm run test:release -- --only pack
      - run: .ci/run

  # Only this job has credentials, and it runs no code from the repository or its dependencies. Its actions are pinned, because a tag can move.
  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      # Signs the provenance, and authenticates a trusted publisher.
      id-token: write
    steps:
      - uses: actions/download-artifact@37930b1c2abaa49bbe596cd826c3c89aef350131 # v7.0.0
        with:
          # Not by name, because the tests run after the upload, and could upload a different file under that name.
          artifact-ids: ${{ needs.test.outputs.artifact-id }}
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          # Trusted publishing needs npm 11.5.1 or newer.
          node-version: 24
      - name: Publish
        env:
          # `npm install mosaik` must not get a release candidate.
          DIST_TAG: ${{ contains(github.ref_name, '-rc.') && 'next' || 'latest' }}
        run: npm publish ./mosaik-*.tgz --provenance --access public --tag "$DIST_TAG"

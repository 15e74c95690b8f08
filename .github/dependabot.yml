version: 2
updates:
  - package-ecosystem: github-actions
    directories: ["/", "/.github/actions/*"]
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
    commit-message:
      prefix: ci

  # Only the libraries that the package bundles, because users cannot update those themselves. A test compares this list with the tarball.
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    allow:
      - dependency-name: "@leichtgewicht/ip-codec"
      - dependency-name: "@noble/hashes"
      # Do not merge this update as it is, because a different build of SQLite needs the procedure in docs/internals/sqlite.md.
      - dependency-name: "@sqlite.org/sqlite-wasm"
      - dependency-name: "@standard-schema/spec"
      - dependency-name: "aws4fetch"
      - dependency-name: "dns-packet"
      - dependency-name: "modern-tar"
      - dependency-name: "preact"
      - dependency-name: "proxy-from-env"
    commit-message:
      prefix: build

name: Set up the tests
description: Installs what the tests need in a Debian container, apart from what they download themselves.

runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, so git would reject it when run as root.
    - name: Trust the checkout
      shell: bash
      run: git config --system --add safe.directory '*'
    - name: Install Debian packages
      shell: bash
      env:
        DEBIAN_FRONTEND: noninteractive
      run: |
        apt-get update -q
        apt-get install -q -y --no-install-recommends chromium curl iproute2 nftables openssl prometheus \
          python3 python3-libtorrent python3-venv python3-zeroconf strace tmux
    # A test compares our certificate checks with those of this version of Go. Debian's is much older.
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        cache: false
    # The backup drill uses rclone as its S3 server, which Debian's version lacks.
    - name: Install rclone
      shell: bash
      run: GOBIN=/usr/local/bin go install github.com/rclone/rclone@v1.73.0
    - name: Install dependencies
      shell: bash
      run: node scripts/ensure-dependencies.mjs

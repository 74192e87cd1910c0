# Builds the files of a release from a tag, and attaches them to a draft. `publish.yml` uploads the image and the chart later.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, architecture: amd64, common: sources sdk wasm }
          - { runner: ubuntu-24.04-arm, architecture: arm64, common: "" }
    runs-on: ${{ matrix.runner }}
    # The files need the C library of this system or a newer one.
    container:
      image: rust:1-bookworm
      # `packaging/check` creates namespaces and mounts.
      options: --privileged
    defaults:
      run:
        shell: bash
    steps:
      - run: |
          apt-get update
          apt-get install --yes --no-install-recommends debootstrap iproute2 libdeflate-tools openssl python3 python3-venv rpm systemd
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - name: Build
        run: |
          git config --global --add safe.directory "$PWD"
          rustup toolchain install
          rustup target add wasm32-unknown-unknown
          python3 packaging/release "$GITHUB_REF_NAME" --architecture ${{ matrix.architecture }} \
            --only archive deb rpm image wheel npm registry ${{ matrix.common }}
      - name: Try the deb, the rpm and the image
        run: python3 packaging/check dist
      - name: Try the packages for Python and Node.js
        run: |
          dist=$PWD/dist
          cd "$(mktemp -d)"
          python3 -m venv environment
          environment/bin/pip install "$dist"/*.whl
          environment/bin/python -c 'import photondb; photondb.open("data").run("r.tableCreate(\"t\")")'
          environment/bin/photondb version
          npm install "$dist"/*-npm-*.tgz
          node --eval 'require("photondb").open("data").runSync("r.table(\"t\").count()")'
          npx --no photondb version
          cd "$(mktemp -d)"
          npm install --offline "$dist"/*-registry*.tgz
          node --eval 'require("photondb").open().runSync("r.now()")'
          npx --no photondb version
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.architecture }}
          path: dist/photondb*
          if-no-files-found: error

  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum photondb* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." photondb* SHA256SUMS

# Uploads the image and the chart when the draft of a release is published. The image is the file that `release.yml` has tried.
#
# The repository's variable REGISTRY names the place, such as `registry.example/team`. Without it, nothing is uploaded.
# The login is the secrets REGISTRY_USER and REGISTRY_PASSWORD, or else this run's token, which GitHub's own registry accepts.
name: Publish

on:
  release:
    types: [published]

permissions:
  contents: read
  packages: write

jobs:
  publish:
    if: vars.REGISTRY != ''
    runs-on: ubuntu-24.04
    env:
      REGISTRY: ${{ vars.REGISTRY }}
      TAG: ${{ github.event.release.tag_name }}
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: azure/setup-helm@v4
      - name: Download the images
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          gh release download "$TAG" --dir dist --pattern '*-image-*.tar' --pattern SHA256SUMS
          cd dist
          sha256sum --check --ignore-missing SHA256SUMS
      - name: Log in
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          docker login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
          helm registry login "${REGISTRY%%/*}" --username "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"
      - name: Upload the image
        run: |
          version=${TAG#v}
          image=$REGISTRY/photondb:$version
          for architecture in amd64 arm64; do
            docker load --input "dist/photondb-$version-image-$architecture.tar"
            docker tag "photondb:$version" "$image-$architecture"
            docker push "$image-$architecture"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Upload the chart
        run: |
          # The published chart installs the published image.
          yq --inplace '.image.repository = strenv(REGISTRY) + "/photondb"' helm/photondb/values.yaml
          helm package helm/photondb --destination dist
          helm push "dist/photondb-${TAG#v}.tgz" "oci://$REGISTRY/charts"

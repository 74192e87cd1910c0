# What every change must pass.
name: Test

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

# A newer commit of a pull request replaces the run of an older one.
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    uses: ./.github/workflows/run.yml
    with:
      minutes: 150

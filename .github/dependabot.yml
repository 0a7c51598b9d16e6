# Proposes updates each week. The cooldown gives others time to notice a hijacked release, and does not
# delay security updates.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /console, /site, /examples/ci/vitest]
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      node:
        patterns: [node-linux-*, node-darwin-*, node-bin-*]
      aws:
        patterns: ['@aws-*', '@smithy/*']
      development:
        dependency-type: development
        update-types: [minor, patch]
    # The sandbox depends on Node's permission model, so a maintainer chooses the major version.
    ignore:
      - dependency-name: node-*
        update-types: [version-update:semver-major]
      - dependency-name: '@types/node'
        update-types: [version-update:semver-major]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ['*']

/**
 * A local stand-in for nodejs.org/dist, with real OpenPGP keys, for npm's registry, and for OpenSSL's
 * advisories. A test first requires `gpg`, `gpgv`, `jq` and `openssl`.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { programEnvironment } from '../support/environment.ts';

export const NODE_VERSION = '26.10.0';
export const NODE_ARCHIVE = `node-v${NODE_VERSION}-linux-x64`;
const ARM_ARCHIVE = `node-v${NODE_VERSION}-linux-arm64`;

/**
 * Returns a shell script that puts an npm package with this `content` as its Node into `dist`, and adds the
 * package to package-lock.json. `change` runs in the package's files before they are archived.
 */
export const lockNode = ({
  content = 'official',
  arch = 'x64',
  version = NODE_VERSION,
  change = '',
} = {}) => `
  name=node-linux-${arch}
  archive=$PWD/dist/$name/-/$name-${version}.tgz
  mkdir -p files/package/bin dist/$name/- && cd files
  echo ${content} > package/bin/node
  echo '{"bin": {"node": "bin/node"}}' > package/package.json
  ${change}
  tar -czf "$archive" * && cd .. && rm -r files
  integrity=sha512-$(openssl dgst -sha512 -binary "$archive" | openssl base64 -A)
  jq --arg path node_modules/$name --arg integrity "$integrity" \\
    '.packages[$path] = {version: "${version}", integrity: $integrity}' package-lock.json > next.json
  mv next.json package-lock.json`;

/**
 * Returns a shell script that publishes the advisory CVE-2026-1000 in `dist`, in place of any other. Each
 * range has the members of a version range in a CVE record, such as `version` and `lessThan`.
 */
export function publishAdvisory(...ranges: readonly object[]): string {
  const cna = {
    affected: [
      { defaultStatus: 'unaffected', versions: ranges.map((range) => ({ status: 'affected', ...range })) },
    ],
    datePublic: '2026-12-01T00:00:00.000Z',
    metrics: [{ other: { content: { text: 'Low' } } }],
  };
  const record = { cveMetadata: { cveId: 'CVE-2026-1000' }, containers: { cna } };
  return `
    mkdir -p metadata/secjson && echo '${JSON.stringify(record)}' > metadata/secjson/CVE-2026-1000.json
    tar -czf dist/advisories.tar.gz metadata && rm -r metadata`;
}

/**
 * Creates the folder `dist`, whose checksums are signed by the key `releaser`, and a keyring that also has
 * the key `stranger`. Beside `dist` is a package-lock.json that pins the official Node. `sh` runs a script in
 * the folder above `dist`, where GnuPG has both private keys.
 */
export function createNodeDist() {
  const folder = mkdtempSync(join(tmpdir(), 'node-dist-'));
  const env = { ...programEnvironment, GNUPGHOME: folder };
  const sh = (script: string) =>
    execFileSync('sh', ['-ec', script], { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
  const index = [
    { version: 'v27.0.1', security: true, openssl: '4.0.0' },
    { version: 'v26.11.0', security: false, openssl: '3.5.10' },
    { version: `v${NODE_VERSION}`, security: true, openssl: '3.5.9' },
    { version: 'v26.9.0', security: true, openssl: '3.5.8' },
    { version: 'v26.8.0', security: false, openssl: '3.5.8' },
  ];
  sh(`
    for name in releaser stranger; do gpg --batch --passphrase '' --quick-generate-key $name ed25519; done
    mkdir -p dist/v${NODE_VERSION} ${NODE_ARCHIVE}/bin
    cp pubring.kbx dist/
    echo '{"version": "1.2.0"}' > package-lock.json
    ${lockNode()}
    echo '${JSON.stringify(index)}' > dist/index.json
    ${publishAdvisory({ version: '3.6.0', lessThan: '3.6.2' }, { version: '3.5.0', lessThan: '3.5.9' })}
    echo official > ${NODE_ARCHIVE}/bin/node
    tar -czf dist/v${NODE_VERSION}/${NODE_ARCHIVE}.tar.gz ${NODE_ARCHIVE}
    cp -r ${NODE_ARCHIVE} ${ARM_ARCHIVE}
    tar -czf dist/v${NODE_VERSION}/${ARM_ARCHIVE}.tar.gz ${ARM_ARCHIVE}
    cd dist/v${NODE_VERSION}
    sha256sum *.tar.gz | gpg --local-user releaser --clearsign > SHASUMS256.txt.asc`);
  return {
    folder,
    sh,
    /** The content of `node-release-keys.txt`, which trusts only `releaser`. */
    trustedKeys: sh(`gpg --with-colons --fingerprint releaser | awk -F: '$1 == "fpr" { print $10; exit }'`),
    /** The variables that make verify-node.sh download from a folder such as `dist`. */
    variablesFor: (name = 'dist') => ({
      RELEASE_NODE_DIST_URL: pathToFileURL(join(folder, name)).href,
      RELEASE_NPM_REGISTRY_URL: pathToFileURL(join(folder, name)).href,
      RELEASE_NODE_KEYRING_URL: pathToFileURL(join(folder, name, 'pubring.kbx')).href,
      RELEASE_OPENSSL_ADVISORIES_URL: pathToFileURL(join(folder, name, 'advisories.tar.gz')).href,
    }),
    remove() {
      sh('gpgconf --kill gpg-agent');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

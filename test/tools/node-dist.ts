/** A local stand-in for nodejs.org/dist, with real OpenPGP keys. A test first requires `gpg` and `gpgv`. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { programEnvironment } from '../support/environment.ts';

export const NODE_VERSION = '26.10.0';
export const NODE_ARCHIVE = `node-v${NODE_VERSION}-linux-x64`;

/** Returns a shell command that writes a package of Lockholm 1.2.0 with this content as its Node. */
export const packageCommand = (content = 'official', platform = 'linux-x64'): string =>
  `mkdir -p release/package/libexec && echo ${content} > release/package/libexec/node && ` +
  `tar -czf release/lockholm-1.2.0-${platform}.tgz -C release --mtime=@0 --mode=755 package && rm -r release/package`;

/**
 * Creates the folder `dist`, whose checksums are signed by the key `releaser`, and a keyring that also has
 * the key `stranger`. `sh` runs a script in the folder above `dist`, where GnuPG has both private keys.
 */
export function createNodeDist() {
  const folder = mkdtempSync(join(tmpdir(), 'node-dist-'));
  const env = { ...programEnvironment, GNUPGHOME: folder };
  const sh = (script: string) =>
    execFileSync('sh', ['-ec', script], { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
  const index = [
    { version: 'v27.0.1', security: true },
    { version: 'v26.11.0', security: false },
    { version: `v${NODE_VERSION}`, security: true },
    { version: 'v26.9.0', security: true },
    { version: 'v26.8.0', security: false },
  ];
  sh(`
    for name in releaser stranger; do gpg --batch --passphrase '' --quick-generate-key $name ed25519; done
    mkdir -p dist/v${NODE_VERSION} ${NODE_ARCHIVE}/bin
    cp pubring.kbx dist/
    echo '${JSON.stringify(index)}' > dist/index.json
    echo official > ${NODE_ARCHIVE}/bin/node
    tar -czf dist/v${NODE_VERSION}/${NODE_ARCHIVE}.tar.gz ${NODE_ARCHIVE}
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
      RELEASE_NODE_KEYRING_URL: pathToFileURL(join(folder, name, 'pubring.kbx')).href,
    }),
    remove() {
      sh('gpgconf --kill gpg-agent');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

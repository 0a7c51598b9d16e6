/** The verification of the bundled Node. publish.platform.test.ts shows that a failure stops a release. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { parse } from 'yaml';
import { inRoot } from '../../tools/bootstrap/project.mjs';
import { programEnvironment } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { createNodeDist, lockNode, NODE_ARCHIVE, NODE_VERSION, publishAdvisory } from './node-dist.ts';

// Subjects: tools/release/ .github/workflows/
await requirePrograms('bash', 'curl', 'gpg', 'gpgv', 'jq', 'openssl');

const dist = createNodeDist();
after(dist.remove);

/** Runs the script in a new project that has its own copy of `dist`, after `change` has run there. */
function verify(change: string, ...args: readonly string[]) {
  dist.sh(`
    rm -rf project && mkdir -p project/tools/release && cp -r dist package-lock.json project/ && cd project
    echo '${dist.trustedKeys}' > tools/release/node-release-keys.txt
    ${change}`);
  return spawnSync('bash', [inRoot('tools/release/verify-node.sh'), ...args], {
    cwd: join(dist.folder, 'project'),
    env: { ...programEnvironment, ...dist.variablesFor('project/dist') },
    encoding: 'utf8',
  });
}

test('a package with the official Node passes', () => {
  const { status, stdout, stderr } = verify(lockNode({ arch: 'arm64' }));
  assert.equal(status, 0, stderr);
  assert.match(
    stdout,
    /OpenSSL 3\.5\.9, to which no advisory applies\. The newest advisory is of 2026-12-01/,
  );
});

/** The locked Node has OpenSSL 3.5.9, and the newest release of its major version has 3.5.10. */
const FIXED_IN_NODE = publishAdvisory({ version: '3.5.0', lessThan: '3.5.10' });
const NOT_FIXED_IN_NODE = publishAdvisory({ version: '3.5.0', lessThan: '3.5.11' });
const DISCLOSE = 'echo "- CVE-2026-1000: its effect." > SECURITY.md';

/** Adds a second advisory, which a jq filter makes from the harmless one in `dist`. */
const addAdvisory = (filter: string) => `
  tar -xzf dist/advisories.tar.gz
  jq '${filter}' metadata/secjson/CVE-2026-1000.json > metadata/secjson/CVE-2026-1001.json
  tar -czf dist/advisories.tar.gz metadata`;
const PRODUCT = '.containers.cna.affected[0]';
const addRange = (range: object) =>
  addAdvisory(`${PRODUCT}.versions = [${JSON.stringify({ status: 'affected', ...range })}]`);
const UNREADABLE = /OpenSSL is not checked: cannot interpret the affected versions of CVE/;

test('an advisory that no release of Node fixes passes if SECURITY.md names it, and is printed', () => {
  const { status, stdout, stderr } = verify(`${NOT_FIXED_IN_NODE}; ${DISCLOSE}`);
  assert.equal(status, 0, stderr);
  assert.match(stdout, /affected by CVE-2026-1000 \(Low\)\. OpenSSL 3\.5\.11 fixes it/);
});

const SIGNED = 'SHASUMS256.txt.asc';
/** Replaces the Node in the package and in the download, as an attacker who controls both would. */
const REPLACE_BOTH = `
  ${lockNode({ content: 'hostile' })}
  cd dist/v${NODE_VERSION} && mkdir -p ${NODE_ARCHIVE}/bin && echo hostile > ${NODE_ARCHIVE}/bin/node
  tar -czf ${NODE_ARCHIVE}.tar.gz ${NODE_ARCHIVE}`;
const REVOKE = `
  mkdir -m 700 revoking && cp dist/pubring.kbx revoking/
  sed 's/^:-----/-----/' ../openpgp-revocs.d/${dist.trustedKeys.trim()}.rev | gpg --homedir revoking --no-autostart --import
  cp revoking/pubring.kbx dist/`;

for (const [name, change, message] of [
  ['a different Node', lockNode({ content: 'hostile' }), /differs from the official/],
  ['a replaced download', REPLACE_BOTH, /does not match/],
  [
    'a checksum after the signature',
    `${REPLACE_BOTH}; sha256sum *.gz >> ${SIGNED}`,
    /does not match|no valid/,
  ],
  ['unsigned checksums', `${REPLACE_BOTH}; sha256sum *.gz > ${SIGNED}`, /no valid signature/],
  [
    'changed checksums',
    `${REPLACE_BOTH}; sed -i "s/^.*x64.tar.gz$/$(sha256sum *x64*)/" ${SIGNED}`,
    /no valid signature/,
  ],
  [
    'a signature by another key of the keyring',
    `${REPLACE_BOTH}; sha256sum *.gz | gpg --local-user stranger --clearsign > ${SIGNED}`,
    /is not in tools/,
  ],
  ['a signature by a revoked key', REVOKE, /revoked key|no valid signature/],
  ['unavailable checksums', `rm dist/v*/${SIGNED}`, /Cannot download/],
  ['an unavailable index', 'rm dist/index.json', /Cannot download/],
  ['an empty index', ': > dist/index.json', /does not list/],
  ['an outdated index', 'echo [] > dist/index.json', /does not list/],
  [
    'a Node without security releases',
    lockNode({ version: '26.8.0' }),
    /linux-x64.* lacks the security releases v26\.10\.0, v26\.9\.0/,
  ],
  ['an advisory that a release of Node fixes', `${FIXED_IN_NODE}; ${DISCLOSE}`, /Update Node to 26\.11\.0/],
  [
    'an advisory that SECURITY.md does not name',
    `${NOT_FIXED_IN_NODE}; echo CVE-2026-10001 > SECURITY.md`,
    /CVE-2026-1000 .*No release of Node has the fix yet\. Wait/,
  ],
  [
    'an advisory up to and including the bundled OpenSSL',
    publishAdvisory({ version: '3.5.0', lessThanOrEqual: '3.5.9' }),
    /affected by CVE-2026-1000/,
  ],
  [
    'an advisory that SECURITY.md mentions but does not list',
    `${NOT_FIXED_IN_NODE}; echo "We have fixed CVE-2026-1000." > SECURITY.md`,
    /No release of Node has the fix yet\. Wait/,
  ],
  [
    'a list of advisories that lacks an accepted one',
    'echo "- CVE-2026-2000: its effect." > SECURITY.md',
    /OpenSSL is not checked: .*lacks CVE-2026-2000/,
  ],
  [
    'an advisory whose range begins at its fix',
    addRange({ version: '3.5.10', lessThan: '3.5.10' }),
    /Update Node/,
  ],
  ['an advisory with a wildcard in its limit', addRange({ version: '3.5.0', lessThan: '3.5.*' }), UNREADABLE],
  ['an advisory for a whole branch', addRange({ version: '3.5' }), UNREADABLE],
  ['an advisory with an unknown status', addRange({ version: '3.5.9', status: 'unknown' }), UNREADABLE],
  [
    'an advisory whose status changes within a range',
    addAdvisory(
      `${PRODUCT}.versions += [{version: "3.5.9", lessThan: "*", status: "unaffected", changes: [{at: "3.5.9", status: "affected"}]}]`,
    ),
    UNREADABLE,
  ],
  ['an advisory that applies by default', addAdvisory(`${PRODUCT}.defaultStatus = "affected"`), UNREADABLE],
  ['an advisory without versions', addAdvisory(`${PRODUCT}.versions = []`), UNREADABLE],
  ['an empty advisory', addAdvisory('empty'), /OpenSSL is not checked/],
  ['a missing list of advisories', 'rm dist/advisories.tar.gz', /OpenSSL is not checked: cannot download/],
  ['an empty list of advisories', ': > dist/advisories.tar.gz', /OpenSSL is not checked/],
  ['an advisory in an unknown format', publishAdvisory({ from: '3.5.0' }), /OpenSSL is not checked/],
  [
    'a branch of OpenSSL that the advisories do not cover',
    publishAdvisory({ version: '3.6.0', lessThan: '3.6.2' }),
    /OpenSSL is not checked: .*branch/,
  ],
  ['an index without OpenSSL', 'sed -i s/openssl/other/g dist/index.json', /OpenSSL is not checked/],
  ['a different Node for arm64', lockNode({ content: 'hostile', arch: 'arm64' }), /arm64 differs/],
  [
    'an official download in place of the locked one',
    `${lockNode({ content: 'hostile' })}; cp -r ../dist .`,
    /does not match package-lock/,
  ],
  [
    'a second Node that npm would unpack over the first',
    lockNode({ change: 'mkdir -p second/bin; echo hostile > second/bin/node' }),
    /differs from the official/,
  ],
  ['a link', lockNode({ change: 'ln -s bin package/link' }), /contains a link/],
  ['another command', lockNode({ change: 'sed -i s,bin/node,other, package/*.json' }), /another command/],
  ['a lock file without Node', `echo '{"packages": {}}' > package-lock.json`, /pins no Node/],
] as const)
  test(`${name} fails`, () => {
    const { status, stderr } = verify(change);
    assert.equal(status, 1, stderr);
    assert.match(stderr, message);
  });

test('--allow-outdated omits only the checks for security releases', () => {
  assert.equal(verify('echo [] > dist/index.json; rm dist/advisories.tar.gz', '--allow-outdated').status, 0);
  assert.equal(verify(lockNode({ content: 'hostile' }), '--allow-outdated').status, 1);
});

test('the workflow runs the locked Node only after the verification, and publishes last', () => {
  const { jobs } = parse(readFileSync(inRoot('.github/workflows/build.yml'), 'utf8'));
  const jobsBefore = (name: string): readonly string[] =>
    [jobs[name].needs ?? []].flat().flatMap((needed) => [needed, ...jobsBefore(needed)]);
  const names = Object.keys(jobs);
  assert.deepEqual(
    names.filter((name) => !jobsBefore(name).includes('verify-node')),
    ['verify-node', 'audit'],
  );
  assert.deepEqual(
    names.filter((name) => !jobsBefore('publish').includes(name)),
    ['publish'],
  );
  assert.match(jobs['verify-node'].steps.at(-1).run, /^bash tools\/release\/verify-node\.sh /);
});

/**
 * `npm run soak -- pkcs11`: runs PyPI's pkcs11-check against a cluster and against SoftHSM, both behind the
 * same p11-kit. It lists the cases that the cluster does not pass, and fails if it passes fewer than 95 % as
 * many as SoftHSM.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, mkdtempSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { addressText } from '../../../src/base/net/address.ts';
import { ALICE, TestCluster } from '../../support/hsm-cluster.ts';
import { HsmCommands } from '../../support/hsm-command.ts';
import { clientModule, reachCluster, reachSoftHsm } from '../../support/p11-kit.ts';
import { findOnPath, skipWithout } from '../../support/programs.ts';
import { createToken } from '../../support/tokens.ts';

const FILES =
  'test_{sign,aead,rsa_oaep,attribute_*,set_attribute,search,object_search_patterns,errors,session_*}.py';
const AIM = 0.95;

/** Returns the prefix of a Python that has pkcs11-check, which needs Python 3.12. */
function install(): string {
  const found = findOnPath('pkcs11-check');
  if (found !== undefined) return join(realpathSync(found), '..', '..');
  const prefix = join(import.meta.dirname, '../../.cache/pkcs11-check');
  if (existsSync(join(prefix, 'bin', 'pkcs11-check'))) return prefix;
  const create = [
    'create',
    '-yq',
    '-p',
    prefix,
    '--override-channels',
    '-c',
    'conda-forge',
    'python=3.12',
    'pip',
  ];
  execFileSync('micromamba', create, { stdio: 'inherit' });
  execFileSync(join(prefix, 'bin', 'pip'), ['install', '-q', 'pkcs11-check==0.2.3'], { stdio: 'inherit' });
  return prefix;
}

/** Returns why each case did not pass, or '' if it did. */
async function check(prefix: string, cwd: string, env: Record<string, string>): Promise<Map<string, string>> {
  const cases = globSync(
    join(prefix, 'lib/python3.[0-9][0-9]/site-packages/pkcs11_check/testcases', FILES),
  ).sort();
  const report = join(mkdtempSync(join(cwd, 'check-')), 'report.xml');
  const options = ['-p', 'no:cacheprovider', '--p11-module', clientModule(), '--junitxml', report];
  const child = spawn(join(prefix, 'bin', 'python'), ['-m', 'pytest', ...options, ...cases], {
    cwd,
    env: { ...process.env, ...env },
    stdio: 'ignore',
  });
  await once(child, 'exit');
  const entries = readFileSync(report, 'utf8').split('<testcase ').slice(1);
  return new Map(
    entries.map((entry) => {
      const [, group, name] = /classname="([^"]*)" name="([^"]*)"/.exec(entry) ?? [];
      const [, outcome, why] = /<(failure|error|skipped) [^>]*?message="([^"]*)"/.exec(entry) ?? [];
      return [`${group?.split('.').at(-1)} ${name}`, outcome === undefined ? '' : `${outcome}: ${why}`];
    }),
  );
}

const missing = skipWithout('p11-kit', 'softhsm2-util');
if (missing) throw new Error(`This ${missing}`);
const prefix = install();
const cluster = new TestCluster();
try {
  using token = createToken('softhsm');
  const hsm = await cluster.active();
  const anchor = new HsmCommands(cluster).path('customerCA.crt');
  const theirs = await check(prefix, cluster.folder, { ...reachSoftHsm(token), P11TEST_PIN: token.pin });
  const ours = await check(prefix, cluster.folder, {
    ...reachCluster(addressText(hsm.address), anchor),
    XDG_STATE_HOME: cluster.folder,
    P11TEST_PIN: `${ALICE.user}:${ALICE.password}`,
  });
  for (const [name, why] of ours)
    if (why !== '')
      console.log(`${name} (SoftHSM ${theirs.get(name) === '' ? 'passes' : 'does not pass'})\n  ${why}`);
  const [passed = 0, yardstick = 0] = [ours, theirs].map(
    (all) => [...all.values()].filter((why) => why === '').length,
  );
  console.log(`Of ${ours.size} cases, the cluster passes ${passed} and SoftHSM ${yardstick}.`);
  if (yardstick === 0 || passed < AIM * yardstick) process.exitCode = 1;
} finally {
  await cluster.remove();
}

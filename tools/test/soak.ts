/** npm run soak -- NAME: runs one of the checks that take too long for `npm run verify`. */
import { readFileSync } from 'node:fs';
import { inRoot, main } from '../bootstrap/project.mjs';
import { type NamedPrograms, runNamed } from './named-programs.ts';
import { filesOfTier } from './tiers.ts';

/** Whether a test takes its number of repetitions from `rounds` in test/support/random.ts. */
const hasRounds = (file: string) => /\brounds\(\d/.test(readFileSync(inRoot(file), 'utf8'));

const soaks: NamedPrograms = {
  backup: {
    file: 'test/backup/soak.ts',
    about: 'kills a busy server, deletes its folder and restores it',
  },
  digests: {
    file: 'test/keys/algorithms/soak.ts',
    about: 'signs 100,000 digests with OpenSSL, and checks that no memory leaks: [ROUNDS]',
  },
  failovers: {
    file: 'test/recovery/with-repository.system.test.ts',
    about: 'measures how long two nodes take to recover from failovers to a lagging standby, FAILOVERS times',
    needsBuild: true,
    defaults: { FAILOVERS: '20' },
  },
  'hsm-losses': {
    file: 'test/cloudhsm/losses/soak.ts',
    about: 'loses HSMs at random, and recovers with the printed commands: [--minutes N] [--seed N]',
    needsBuild: true,
  },
  pauses: {
    file: 'test/system/platforms/failover.platform.test.ts',
    about: 'measures the pauses of calls in each fault under Patroni, PAUSE_ROUNDS times',
    needsBuild: true,
    defaults: { PAUSE_ROUNDS: '5' },
  },
  events: {
    file: 'test/system/events/events.system.test.ts',
    about: 'repeats each ordinary event EVENT_ROUNDS times',
    needsBuild: true,
    defaults: { EVENT_ROUNDS: '10' },
  },
  fuzz: {
    file: 'test/fuzz/parsers.test.ts',
    about: 'fuzzes the parsers with a new seed, and 100 times as many inputs as CI',
    defaults: { FUZZ_SEED: String(Math.floor(Date.now() / 1000)), LOCKHOLM_FUZZ: '100' },
  },
  slow: {
    file: 'test/fuzz/slow/soak.ts',
    about: 'searches for inputs that make a parser slow: [--minutes N] [--seed N] [--only REGEX] [FILE...]',
  },
  rounds: {
    file: 'tools/bootstrap/test.mjs',
    args: filesOfTier('system').filter(hasRounds),
    about: 'runs the kills, races and random cases of the system tests with four times as many rounds',
    defaults: { LOCKHOLM_FUZZ: '4' },
  },
  names: {
    file: 'test/server/many-names.ts',
    about: 'sweeps and prunes 17 million simulated files in under 512 MiB: [MILLIONS]',
  },
  pages: {
    file: 'test/scrub/page-soak.ts',
    about: 'damages a raw page of the database 200 times, and recovers: [--rounds N] [--first N] [--seed N]',
    needsBuild: true,
  },
  scrub: {
    file: 'test/scrub/soak.ts',
    about: 'damages a server or its backup 500 times, and restores it: [--hits N] [--seed N] [--kind TEXT]',
    needsBuild: true,
  },
  year: {
    file: 'test/system/year/soak.ts',
    about: 'lives through 400 days with tenants and disasters: [--seed N] [--days N] [--nodes]',
    needsBuild: true,
  },
  replication: {
    file: 'test/keys/hsm/simulation/soak.ts',
    about: 'simulates HSM clusters with 10,000 seeds: [--seeds N] [--first N]',
  },
  policies: {
    file: 'test/policy/comparison/soak.ts',
    about: 'compares policy decisions with iam-simulate: [--cases N] [--seed N] [--without RULE] [--faults]',
  },
  pkcs11: {
    file: 'test/cli/pkcs11-bridge/conformance.ts',
    about: 'runs a PKCS#11 conformance suite against a cluster and SoftHSM',
  },
};

await main(async () => {
  process.exitCode = await runNamed('soak', soaks, process.argv.slice(2));
});

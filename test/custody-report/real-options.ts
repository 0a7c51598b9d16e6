/**
 * Compares each simulated encryption option with a real key that is set up with the commands of its guide.
 * The option `own-server` needs a second server, and is in encryption-options.system.test.ts.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { CloudHSMV2 } from '@aws-sdk/client-cloudhsm-v2';
import { S3 } from '@aws-sdk/client-s3';
import { SECRETS_TAG } from '../../src/base/aws/secrets-tag.ts';
import type { CompareEncryptionResponse, OptionId } from '../../src/base/aws/shapes/lockholm.ts';
import * as model from '../../src/base/aws/shapes/lockholm.ts';
import { DIRECT } from '../../src/base/net/outgoing.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { unpackReport } from '../../src/custody-report/format/packed.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { startHsmMachine } from '../support/hsm-machine.ts';
import { waitFor } from '../support/polling.ts';
import { sdkSettings } from '../support/production-server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const OWN_HOST = '127.0.0.2';

export const ALLOW_OWN_HOST = ['--hsm-allow-list', '127.0.0.0/8'];

/** The operator declares that machine, because the report refuses a tenant's claim to a loopback address. */
export const ownHostFacts = [
  { fact: 'party', party: 'Example', kind: 'tenant', owner: 'tenant' },
  { fact: 'root', party: 'Example', host: OWN_HOST },
  { fact: 'provider', party: 'Example', host: OWN_HOST },
];

/** Declares a company. Each gets a jurisdiction of its own, so that one access cannot hide another. */
export const company = (party: string, kind: string, jurisdiction: string) => [
  { fact: 'party', party, kind, owner: party },
  { fact: 'jurisdiction', party, jurisdiction },
];

export const signed = (facts: readonly object[]) =>
  facts.map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));

interface Site {
  readonly endpoint: string;
  readonly data: string;
  /** The server's own CA, in PEM. */
  readonly ca?: string;
  /** A root access key of the account that the operator's comparison is about. */
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Whether the server has `ALLOW_OWN_HOST` and `ownHostFacts`, for the options with the owner's HSMs. */
  readonly hasOwnHost?: boolean;
}

/** Writes the site's profile to a new folder, and returns the environment that selects it. */
async function writeProfile(folder: string, { endpoint, ca, credentials }: Site) {
  const [config, keys, bundle] = [
    join(folder, 'config'),
    join(folder, 'credentials'),
    join(folder, 'ca.pem'),
  ];
  if (ca) await writeFile(bundle, ca);
  const trust = ca ? `ca_bundle = ${bundle}\n` : '';
  await writeFile(config, `[default]\nregion = us-east-1\nendpoint_url = ${endpoint}\n${trust}`);
  await writeFile(keys, credentialsSection('default', credentials), { mode: 0o600 });
  return { HOME: folder, AWS_CONFIG_FILE: config, AWS_SHARED_CREDENTIALS_FILE: keys };
}

/**
 * Runs a subtest for each option, which checks the operator's view and the account's own view. Returns the
 * operator's last comparison.
 */
export async function compareWithRealKeys(t: TestContext, site: Site): Promise<CompareEncryptionResponse> {
  await using closing = new AsyncDisposableStack();
  const folder = await temporaryFolder();
  closing.defer(() => folder.remove());
  const env = await writeProfile(folder.path, site);
  const custody = async (...args: readonly string[]) => {
    const words = ['custody', ...args, '--json'];
    const { code, stdout, stderr } = await inThisProcess(registerCustody, words, { env });
    assert.equal(code, 0, stderr);
    return JSON.parse(stdout);
  };
  const asOperator = ['--data', site.data];
  for (const [id, setUp] of Object.entries(guidesFor(site, env, closing)))
    if (site.hasOwnHost || !id.startsWith('own-hsms'))
      await t.test(id, async () => {
        const subject = await setUp();
        for (const view of [asOperator, ['--profile', 'default']]) {
          const { answers } =
            unpackReport(await custody('report', subject, ...view)).subjects[0] ?? assert.fail();
          // Compare after the setup: until OWN_HOST exists, its declarations apply to the server's machine.
          const { Parties, Options }: CompareEncryptionResponse = await custody('compare', ...view);
          const { Ratings } = Options.find(({ Id }) => Id === id) ?? assert.fail();
          const simulated = new Map(Parties.map(({ Actor }, column) => [Actor, Ratings[column]?.Answer]));
          // The comparison omits external principals if all their answers are "No".
          const real = answers.filter(({ actor, isMain }) => isMain || simulated.has(actor));
          assert.deepEqual(
            real.map(({ actor }) => `${view[0]} ${actor}: ${simulated.get(actor) ?? 'No'}`),
            real.map(({ actor, answer }) => `${view[0]} ${actor}: ${answer}`),
          );
        }
      });
  return await custody('compare', ...asOperator);
}

/** Returns a party's level under each option. */
export const levelsOf = ({ Parties, Options }: CompareEncryptionResponse, actor: string): string =>
  Options.map(({ Ratings }) => Ratings[Parties.findIndex(({ Actor }) => Actor === actor)]?.Level).join(' ');

/** Returns the functions that set up each option, and return its subject. Each needs the earlier ones. */
function guidesFor(
  { endpoint, ca, credentials }: Site,
  env: Awaited<ReturnType<typeof writeProfile>>,
  closing: AsyncDisposableStack,
): Readonly<Record<Exclude<OptionId, 'own-server'>, () => Promise<string>>> {
  const folder = env.HOME;
  const sdk = sdkSettings(endpoint, ca ?? '', credentials);
  async function run(command: string, variables = {}): Promise<string> {
    const options = { env: { ...env, ...variables }, cwd: folder };
    const { code, stdout, stderr } = await lockholm(command.split(' '), options);
    assert.equal(code, 0, `${command}: ${stderr}`);
    return stdout;
  }
  return {
    async 'default-key'() {
      const s3 = closing.adopt(new S3({ ...sdk, forcePathStyle: true }), (client) => client.destroy());
      await s3.createBucket({ Bucket: 'papers' });
      await s3.putObject({ Bucket: 'papers', Key: 'plan', Body: 'x' });
      return 's3://papers';
    },
    async 'customer-managed-key'() {
      await run('key create managed');
      return 'alias/managed';
    },
    async 'imported-key'() {
      await writeFile(join(folder, 'key.bin'), randomBytes(32), { mode: 0o600 });
      await run('key import imported key.bin');
      return 'alias/imported';
    },
    async 'custom-key-store'() {
      await run('key-store create vault --secrets lockholm-secrets');
      await run('key create stored --key-store vault');
      return 'alias/stored';
    },
    async 'exported-key'() {
      const alice = { LOCKHOLM_HSM_USER: 'alice', LOCKHOLM_HSM_PASSWORD: randomBytes(12).toString('hex') };
      await writeFile(join(folder, 'alice.txt'), alice.LOCKHOLM_HSM_PASSWORD, { mode: 0o600 });
      await run(
        'hsm user create --username alice --role crypto-user --new-password-file alice.txt --key-store vault --user admin',
      );
      await run('hsm key generate-symmetric aes --label archive --extractable --key-store vault', alice);
      await run('hsm key export-to-kms archive --filter attr.label=archive --yes --key-store vault', alice);
      return 'alias/archive';
    },
    async 'own-hsms'() {
      const machine = await startHsmMachine(join(folder, 'own'), `${OWN_HOST}:0`, {
        profile: 'default',
        env,
      });
      closing.defer(async () => void (await machine.stop()));
      const target = { endpoint: new URL(endpoint), region: sdk.region, credentials, ca };
      const api = new ApiClient(target, {}, { ...DIRECT, ca });
      await waitFor(
        'the machine',
        async () => (await api.call(model, 'ListHsmMachines', {})).Machines[0]?.Connected || undefined,
      );
      // The guide runs this command on the machine of the HSMs, and then moves the secrets off that machine.
      const [ResourceId] =
        /cluster-\w+/.exec(await run('key-store create own --secrets lockholm-secrets --secrets-on hsms')) ??
        [];
      const hsms = closing.adopt(new CloudHSMV2(sdk), (client) => client.destroy());
      await hsms.tagResource({ ResourceId, TagList: [{ Key: SECRETS_TAG, Value: 'elsewhere' }] });
      await run('key create own --key-store own');
      return 'alias/own';
    },
    async 'own-hsms-disconnected'() {
      await run('key-store disconnect own');
      return 'alias/own';
    },
  };
}
